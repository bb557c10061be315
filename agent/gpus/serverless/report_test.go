package serverless

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

func TestRefusedWakeIsReported(t *testing.T) {
	platform := httptest.NewServer(http.NotFoundHandler())
	defer platform.Close()
	for target, want := range map[string]string{platform.URL: "HTTP 404", "echo no quota; exit 1": "no quota"} {
		ctx, cancel := context.WithCancel(t.Context())
		outcomes := make(chan error, 1)
		w := &waker{
			target: target, most: 1, wanted: func() int { return 1 }, report: func(err error) { outcomes <- err },
			log: slog.New(slog.DiscardHandler), client: platform.Client(),
		}
		var calls sync.WaitGroup
		w.look(ctx, &calls)
		if err := <-outcomes; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		cancel()
		calls.Wait()
	}
}
