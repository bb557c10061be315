package installer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/internal/systemd"
)

func TestInstallerWaitsLongerForATailscaleSignIn(t *testing.T) {
	for reason, want := range map[error]time.Duration{
		fmt.Errorf("%w (open the link)", systemd.ErrSignIn): startTimeout,
		errors.New("could not sign in to Tailscale"):        problemTimeout,
	} {
		synctest.Test(t, func(t *testing.T) {
			in, began := &Installer{Progress: io.Discard}, time.Now()
			err := in.waitUntilReady(t.Context(), func(ctx context.Context, progress func(error)) error {
				progress(reason)
				<-ctx.Done()
				return ctx.Err()
			})
			if got := time.Since(began); err == nil || got != want {
				t.Errorf("%v: got %v after %v, want an error after %v", reason, err, got, want)
			}
		})
	}
}
