package hub

import (
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

const (
	defaultWait = time.Minute // where a source limits requests without saying for how long
	maxWait     = time.Hour
	maxHolds    = 256
)

// Later is the error of a source that must be left alone for so long. It is Throttled.
type Later time.Duration

func (Later) Error() string { return catalogue.Throttled.Error() }

// Unwrap classifies the error as catalogue.Throttled.
func (Later) Unwrap() error { return catalogue.Throttled }

// The parameters of one policy in a RateLimit header, such as "resolvers";r=0;t=280.
var (
	requestsLeft = regexp.MustCompile(`;\s*r=[1-9]`)
	secondsLeft  = regexp.MustCompile(`;\s*t=(\d+)`)
)

// statedWait reads Retry-After, which takes precedence, and else the exhausted policies in RateLimit.
// It is 0 if neither states a wait.
func statedWait(h http.Header) (wait time.Duration) {
	bounded := func(seconds float64) time.Duration {
		return time.Duration(min(max(seconds, 1), maxWait.Seconds())) * time.Second
	}
	if seconds, err := strconv.ParseUint(h.Get("Retry-After"), 10, 64); err == nil {
		return bounded(float64(seconds))
	}
	if at, err := http.ParseTime(h.Get("Retry-After")); err == nil {
		return bounded(time.Until(at).Seconds() + 1)
	}
	for policy := range strings.SplitSeq(strings.Join(h.Values("RateLimit"), ","), ",") {
		if left := secondsLeft.FindStringSubmatch(policy); left != nil && !requestsLeft.MatchString(policy) {
			seconds, _ := strconv.ParseFloat(left[1], 64) // digits; too many of them are infinite
			wait = max(wait, bounded(seconds))
		}
	}
	return wait
}

// allowance is what a rate limit applies to. Hubs count their API apart from downloads, and an account
// apart from anonymous requests.
type allowance struct {
	host         string
	api, account bool
}

func allowanceOf(req *http.Request) allowance {
	at := req.URL.Path
	api := strings.HasPrefix(at, "/api/") && !strings.HasPrefix(at, "/api/download/") && !strings.HasPrefix(at, "/api/resolve-cache/")
	return allowance{req.URL.Host, api, req.Header.Get("Authorization") != ""}
}

// holds keeps every model's requests away from a source that has stated a wait.
type holds struct {
	mu    sync.Mutex
	until map[allowance]time.Time
}

func (h *holds) left(a allowance) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Until(h.until[a])
}

func (h *holds) add(a allowance, wait time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(h.until, func(_ allowance, until time.Time) bool { return until.Before(now) })
	if len(h.until) < maxHolds {
		h.until[a] = now.Add(wait)
	}
}
