//go:build browser

package browser_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

func TestCriticalChainHasOnlySerialNetworkRequests(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	w := browser.Waterfall{
		{URI: "page", Status: 200, Sent: at(1), End: at(2)},
		{URI: "long download", Status: 200, Sent: at(2), End: at(9)},
		{URI: "parallel", Status: 200, Sent: at(2), End: at(3)},
		{URI: "script", Status: 200, Sent: at(2), End: at(4)},
		{URI: "cached", Status: 200, Cached: true, Sent: at(4), End: at(5)},
		{URI: "revalidated", Status: 304, Cached: true, Sent: at(5), End: at(6)},
		{URI: "stream", Status: 200, Sent: at(6)},
		{URI: "too late", Status: 200, Sent: at(9), End: at(11)},
	}
	var got []string
	for _, e := range w.CriticalChain(at(10)) {
		got = append(got, e.URI)
	}
	if want := []string{"page", "script", "revalidated"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
