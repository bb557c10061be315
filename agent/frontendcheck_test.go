package agent

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
)

func TestFrontendCheckFailsOnlyOnAMismatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outcomes := make(chan error)
		v := &frontendVerifier{version: func() string { return "1.58.1" }, zone: func() cluster.TimeZone { return cluster.TimeZone{} }, verify: func(time.Duration) (time.Time, error) {
			return time.Now(), <-outcomes
		}}
		defer close(outcomes)
		health := life.NewHealth("test", time.Now, checkFrontend(v.result))
		go func() { _ = v.run(t.Context()) }() // It always returns nil.
		expect := func(when string, ready bool, detail string) {
			t.Helper()
			synctest.Wait()
			if r := health.Report(); r.Ready != ready || !strings.Contains(r.Checks[0].Detail, detail) {
				t.Errorf("%s: got %+v, want ready = %v and %q", when, r, ready, detail)
			}
			if err := health.Stuck(); err != nil {
				t.Errorf("%s: %v", when, err)
			}
		}
		time.Sleep(time.Hour)
		expect("during a slow verification", true, "all files verified")
		outcomes <- fmt.Errorf("frontend file a.js: %w", syscall.EMFILE)
		expect("without file descriptors", true, "all files verified")
		outcomes <- errors.New("frontend file a.js has changed")
		expect("after a mismatch", false, "a.js has changed")
		outcomes <- fmt.Errorf("frontend file a.js: %w", syscall.ENOMEM)
		expect("without memory, after a mismatch", false, "a.js has changed")
		outcomes <- nil
		expect("after a repair", true, "1.58.1, all files verified at")
	})
}
