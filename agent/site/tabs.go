package site

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Tabs are the browser's tabs that show this node's site. A tab signs in once,
// with the node's token or with what stands in a link, and shows a text of its
// own from then on: the token is every command's and does not end, and whoever
// listens at this address when the agent has gone would be sent it by a page that
// tries to connect again. What a tab shows ends with the agent.
type Tabs struct {
	mu   sync.Mutex
	once map[[32]byte]time.Time // what signs one tab in, until then
	in   map[[32]byte]time.Time // what tabs show
}

// How long they last.
const (
	onceLife = 24 * time.Hour
	tabLife  = 7 * 24 * time.Hour
)

// NewTabs has signed nobody in.
func NewTabs() *Tabs {
	return &Tabs{once: map[[32]byte]time.Time{}, in: map[[32]byte]time.Time{}}
}

// give makes a text of a list.
func (t *Tabs) give(list map[[32]byte]time.Time, life time.Duration) string {
	text := rand.Text()
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for k, until := range list {
		if now.After(until) {
			delete(list, k)
		}
	}
	list[sha256.Sum256([]byte(text))] = now.Add(life)
	return text
}

// Link is what signs one tab in, behind #once= of the page's address.
func (t *Tabs) Link() string { return t.give(t.once, onceLife) }

// Link signs one tab in at a node's site.
type Link struct {
	Path string `json:"path"`
}

// NewLink needs no leader, because the node keeps its links to itself.
func (s *Site) NewLink(context.Context) (Link, error) { return Link{"/#once=" + s.Tabs.Link()}, nil }

// Enter signs a tab in.
func (t *Tabs) Enter() string { return t.give(t.in, tabLife) }

// take uses a link up.
func (t *Tabs) take(text string) bool { return t.drop(t.once, text) }

// leave signs a tab out.
func (t *Tabs) leave(text string) { t.drop(t.in, text) }

func (t *Tabs) drop(list map[[32]byte]time.Time, text string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := sha256.Sum256([]byte(text))
	until, ok := list[k]
	delete(list, k)
	return ok && time.Now().Before(until)
}

func (t *Tabs) holds(text string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Now().Before(t.in[sha256.Sum256([]byte(text))])
}

// tab answers /api/tab: POST signs a tab in, DELETE out.
func (s *Site) tab(w http.ResponseWriter, r *http.Request) {
	given := bearer(r)
	switch {
	case r.Method == http.MethodDelete && s.Tabs.holds(given):
		s.Tabs.leave(given)
		Answer(w, http.StatusOK, struct{}{})
	case r.Method == http.MethodPost && (s.IsToken(given) || s.Tabs.take(given)):
		Answer(w, http.StatusOK, map[string]string{"proof": s.Tabs.Enter()})
	default:
		Refuse(w, errNoToken)
	}
}

// bearer is the text of a request's Authorization header of that scheme.
func bearer(r *http.Request) string {
	text, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	return text
}

var errNoToken = cluster.Errorf(cluster.Unauthorized, "a valid dashboard token is required; you can find it in the file %q in the agent's state folder", TokenFile)
