package pictures

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// The dashboard authenticates with a header, which a <video> element cannot send, and it uses no
// cookies. So the signed-in page gets a ticket for one person's results and puts that in the URL. The
// page keeps renewing the ticket, which therefore expires soon after the tab closes or signs out.
const (
	ticketLifetime = 2 * time.Minute
	maxTickets     = 1000
)

// ticketFormat matches the output of rand.Text.
var ticketFormat = regexp.MustCompile(`^[A-Z2-7]{26,64}$`)

var errInvalidTicket = cluster.Errorf(cluster.Unauthorized, "This link has expired. Open the result from the dashboard again.")

// ticketMessage is the body of the requests and responses that manage tickets.
type ticketMessage struct {
	User   cluster.User `json:"user,omitempty"`
	Shared bool         `json:"shared,omitempty"` // in place of User
	Ticket string       `json:"ticket,omitempty"`
}

// grant holds a ticket's permissions.
type grant struct {
	actor   string       // who is viewing
	user    cluster.User // whose results; "" for the takes that are shared with staff
	expires time.Time
}

// ticketStore keeps this node's tickets in memory, by hash. The zero value is ready to use.
type ticketStore struct {
	mu     sync.Mutex
	grants map[[sha256.Size]byte]grant
}

func (s *ticketStore) put(ticket, actor string, user cluster.User) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, key := time.Now(), sha256.Sum256([]byte(ticket))
	maps.DeleteFunc(s.grants, func(_ [sha256.Size]byte, g grant) bool { return now.After(g.expires) })
	if _, renewal := s.grants[key]; !renewal && len(s.grants) >= maxTickets {
		return cluster.Errorf(cluster.Quota, "Too many results are open. Try again in two minutes.")
	}
	if s.grants == nil {
		s.grants = map[[sha256.Size]byte]grant{}
	}
	s.grants[key] = grant{actor: actor, user: user, expires: now.Add(ticketLifetime)}
	return nil
}

func (s *ticketStore) lookup(ticket string) (grant, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.grants[sha256.Sum256([]byte(ticket))]
	return g, time.Now().Before(g.expires)
}

func (s *ticketStore) revoke(ticket string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.grants, sha256.Sum256([]byte(ticket)))
}

// issueTicket issues a ticket or renews the given one. A renewal also restores a ticket that this node
// does not know, so a page's URLs work again after a laptop wakes or another gateway takes over.
func (p *Pictures) issueTicket(ctx context.Context, in ticketMessage) (ticketMessage, error) {
	if in.Ticket == "" {
		in.Ticket = rand.Text()
	}
	if !ticketFormat.MatchString(in.Ticket) {
		return in, cluster.Errorf(cluster.Invalid, "This playback link is invalid.")
	}
	in.User = p.username(in.User)
	if in.Shared {
		in.User = ""
	} else if err := p.authorize(ctx, in.User); err != nil {
		return in, err
	}
	return in, p.tickets.put(in.Ticket, cluster.Actor(ctx), in.User)
}

func (p *Pictures) revokeTicket(_ context.Context, in ticketMessage) (struct{}, error) {
	p.tickets.revoke(in.Ticket)
	return struct{}{}, nil
}

// playback serves a result to the holder of a ticket. Nothing else has authenticated the request. It
// takes poster, proxy, play and small as the gateway's /view does, because the same player uses both.
func (p *Pictures) playback(w http.ResponseWriter, r *http.Request) error {
	in := r.URL.Query()
	g, ok := p.tickets.lookup(in.Get("ticket"))
	if ok && g.user == "" && in.Has("share") {
		return p.sharedMedia(w, r.WithContext(cluster.ActedBy(r.Context(), g.actor)))
	}
	if !ok || g.user == "" || !strings.HasPrefix(in.Get("id"), string(g.user)+"/") {
		return errInvalidTicket
	}
	query := url.Values{"id": {in.Get("id")}}
	switch {
	case in.Has("info"):
		query.Set("info", "1")
	case in.Has("poster"):
		query.Set("w", strconv.Itoa(files.PosterSide))
	case in.Has("small"):
		query.Set("w", in.Get("small"))
	case in.Has("proxy"):
		query.Set("proxy", "1")
	case in.Has("play"):
		query.Set("play", "1")
	}
	r = r.Clone(cluster.ActedBy(r.Context(), g.actor))
	r.URL.RawQuery = query.Encode()
	return p.result(w, r)
}
