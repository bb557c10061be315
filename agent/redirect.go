package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/ahelme/comfyume/cluster/listener"
)

// redirectPoll is how often the redirect checks whether it should have its port. certbot's hook waits longer.
const redirectPoll = time.Second

// redirect serves the HTTP to HTTPS redirect on a port that it gives up during a certificate renewal.
type redirect struct {
	listen   func() (*listener.Listener, error)
	renewing func() bool
	handler  http.Handler
	poll     time.Duration
	log      *slog.Logger
}

// run serves until ctx ends. ln is the open port, or nil if a renewal is in progress.
func (r *redirect) run(ctx context.Context, ln *listener.Listener) error {
	for {
		if ln != nil {
			if err := r.serve(ctx, ln); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(r.poll):
		}
		ln = nil
		if !r.renewing() {
			ln, _ = r.listen() // certbot may not have closed the port yet. doctor reports a lasting failure.
		}
	}
}

// serve returns, with the port closed, when ctx ends or a renewal begins.
func (r *redirect) serve(ctx context.Context, ln *listener.Listener) error {
	srv := &http.Server{Handler: r.handler, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10}
	served := make(chan error, 1)
	go func() { served <- ln.Serve(srv) }()
	for ctx.Err() == nil && !r.renewing() {
		select {
		case err := <-served:
			return fmt.Errorf("the HTTP to HTTPS redirect failed: %w", err)
		case <-ctx.Done():
		case <-time.After(r.poll):
		}
	}
	if ctx.Err() == nil {
		r.log.Info("pausing the HTTP to HTTPS redirect while the certificate is renewed")
	}
	err := srv.Close()
	if ended := <-served; !errors.Is(ended, http.ErrServerClosed) {
		err = errors.Join(closed(err), closed(ended))
	}
	return errors.Join(closed(err), closed(ln.Close()))
}
