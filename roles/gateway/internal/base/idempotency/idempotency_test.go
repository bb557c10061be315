package idempotency

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func TestARepeatGetsTheFirstReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache Cache
		handled, status, padding := 0, http.StatusOK, ""
		expect := func(what string, user cluster.User, id, body string, want int) {
			r := handlertest.NewRequest(t, user, "POST /", body).WithHeader("Comfyume-Request", id)
			cache.Serve(r.Call, func(c *web.Call) {
				handled++
				time.Sleep(time.Second)
				c.Plain(status, strconv.Itoa(handled)+padding)
			})
			if got := strings.TrimSpace(string(r.Response.Body())); got != strconv.Itoa(want) {
				t.Errorf("%s: got reply %s, want %d", what, got, want)
			}
		}
		var together sync.WaitGroup
		for range 3 {
			together.Go(func() { expect("at the same time", "ann", "a", "{}", 1) })
		}
		together.Wait()
		expect("another user", "bob", "a", "{}", 2)
		expect("another body", "ann", "a", "[]", 3)
		expect("no ID", "ann", "", "{}", 4)
		expect("no ID again", "ann", "", "{}", 5)
		status = http.StatusServiceUnavailable
		expect("a failure", "ann", "b", "{}", 6)
		status = http.StatusOK
		expect("after a failure", "ann", "b", "{}", 7)
		for i := range maxReplies {
			expect("a new request", "bob", strconv.Itoa(i), "{}", handled+1)
		}
		expect("beyond the count", "bob", "a", "{}", handled+1)
		expect("after another user's requests", "ann", "a", "{}", 1)
		padding = strings.Repeat(" ", maxBytes)
		expect("a large reply", "ann", "c", "{}", handled+1)
		expect("beyond the size", "ann", "c", "{}", handled+1)
	})
}
