// Package missingroutes explains requests for node packs' web routes that the gateway does not serve,
// and stops a job whose node is waiting for such a request.
//
// Every gateway receives every job's events, so the one that refuses a request can watch the job
// itself, and stops it with an ordinary cancellation. It needs nothing from the GPU machine.
package missingroutes

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

// Packs describes the workshop's node packs. It is a capabilities.Known.
type Packs interface {
	Info() *workflow.ObjectInfo
	RouteOwners(path string) inventory.RouteOwners
}

// Monitor keeps users' recent notices and follows their running jobs. It is safe for concurrent use.
type Monitor struct {
	sys   *system.System
	jobs  *jobview.Reader
	packs Packs

	mu      sync.Mutex
	notices map[cluster.User][]Notice
	running map[jobs.ID]*runningNode
}

// New returns a Monitor.
func New(sys *system.System, reader *jobview.Reader, packs Packs) *Monitor {
	return &Monitor{sys: sys, jobs: reader, packs: packs, notices: map[cluster.User][]Notice{}, running: map[jobs.ID]*runningNode{}}
}

// Kind says how a page presents a Notice.
type Kind string

// The kinds of notice.
const (
	Upload  Kind = "upload"  // shown at every attempt
	Job     Kind = "job"     // about a running job; shown every time
	Control Kind = "control" // shown once, and only by a page in which the request followed the user's action
)

// Notice tells a user about one route.
type Notice struct {
	Kind  Kind   `json:"kind"`
	Pack  string `json:"pack"`
	Route string `json:"route"`
	Text  string `json:"text"` // what happened, and what to do instead
	At    int64  `json:"at"`   // Unix milliseconds

	repeated time.Time
}

const (
	maxNotices     = 40 // for each user
	noticeLifetime = 5 * time.Minute
	// sameAttempt is the pause within which a pack's further requests belong to the same upload.
	sameAttempt = 5 * time.Second
)

const withoutChooser = "To choose between images, remove the node, save them all and load the one you want."

var (
	uploadRoute = regexp.MustCompile(`(?i)upload|chunk`)
	// Packs request these whenever a page loads, and no node waits for them. Reloading must not stop a slow render.
	startupRoute = regexp.MustCompile(`(?i)/(settings?|config|version(-info)?|logs?)/?$`)
	// The advice for other routes, by the words in their paths. The first match counts.
	alternatives = []struct {
		words  *regexp.Regexp
		advice string
	}{
		{regexp.MustCompile(`(?i)setting|config`), "Its own settings can't be changed, so it uses the defaults."},
		{regexp.MustCompile(`(?i)view|thumb|audio|video`), "Its previews are unavailable. Use a Preview Image, Preview Audio or Load Video node instead."},
		{regexp.MustCompile(`(?i)lora|model|checkpoint|embedding`), "Its model lists and details are unavailable. Use Load LoRA or another of ComfyUI's loaders instead."},
		{regexp.MustCompile(`(?i)style|wildcard|prompt`), "Its style and prompt lists are unavailable. Type the text into your prompt instead."},
		{regexp.MustCompile(``), "Some of its buttons and lists are unavailable. Set the node's inputs directly, or use one of ComfyUI's own nodes."},
	}
)

// Explain returns the notice for a request that the gateway cannot answer, and whether it is a pack's.
func (m *Monitor) Explain(method, path string) (Notice, bool) {
	return explain(method, m.packs.RouteOwners(path))
}

func explain(method string, owners inventory.RouteOwners) (Notice, bool) {
	if len(owners.Packs) == 0 {
		return Notice{}, false
	}
	n := Notice{Kind: Control, Pack: owners.Packs[0], Route: owners.Route}
	if method != "GET" && method != "HEAD" && uploadRoute.MatchString(owners.Path) {
		n.Kind = Upload
		n.Text = "Your file wasn't uploaded: this pack's uploader doesn't work here. Use the Uploads page or a Load Video node instead."
		return n, true
	}
	for _, a := range alternatives {
		if a.words.MatchString(owners.Route) {
			n.Text = a.advice
			break
		}
	}
	return n, true
}

// Refused is Explain for a user's own request. It also tells their pages, and starts to watch their
// jobs that are running a node of that pack. ctx bounds the watch.
func (m *Monitor) Refused(ctx context.Context, user cluster.User, method, path string) (Notice, bool) {
	owners := m.packs.RouteOwners(path)
	n, ok := explain(method, owners)
	if !ok {
		return n, false
	}
	if startupRoute.MatchString(owners.Path) {
		m.add(user, n)
		return n, true
	}
	started, watched := m.watch(ctx, user, owners.Packs)
	for _, node := range started {
		m.add(user, Notice{Kind: Job, Pack: node.pack, Text: fmt.Sprintf(
			"The %s node can't receive input from this page in the workshop. Your job will be stopped unless the node makes progress within a minute. %s", node.title, withoutChooser)})
	}
	if !watched || n.Kind == Upload {
		m.add(user, n)
	}
	return n, true
}

// FileMissing explains a request for a preview that a running node has announced in a message of its own.
// Files arrive only once their node has finished, so a node that asks about one would wait unexplained.
func (m *Monitor) FileMissing(user cluster.User, filename string) {
	for j, n := range m.runningNodes(user) {
		m.mu.Lock()
		first := !n.explained && bytes.Contains(n.announced, []byte(strconv.Quote(filename))) && filename != ""
		n.explained = n.explained || first
		m.mu.Unlock()
		if !first {
			continue
		}
		if node := m.identify(j, n); node.pack != "" {
			m.add(user, Notice{Kind: Job, Pack: node.pack, Text: fmt.Sprintf(
				"The %s node can't show images while it's running in the workshop. If it's waiting for your choice, cancel the job to free the GPU. %s", node.title, withoutChooser)})
		}
	}
}

// add records a notice in place of an earlier one about the same thing.
func (m *Monitor) add(user cluster.User, n Notice) {
	now := time.Now()
	n.At, n.repeated = now.UnixMilli(), now
	m.mu.Lock()
	all := m.current(user)
	i := slices.IndexFunc(all, func(o Notice) bool { return o.Kind == n.Kind && o.Pack == n.Pack && o.Route == n.Route })
	repeat := i >= 0 && (n.Kind == Control || n.Kind == Upload && now.Sub(all[i].repeated) < sameAttempt)
	switch {
	case repeat:
		all[i].repeated = now
	case i >= 0:
		all[i] = n
	default:
		all = append(all[max(0, len(all)+1-maxNotices):], n)
	}
	m.notices[user] = all
	m.mu.Unlock()
	if !repeat {
		m.sys.Updates.Notify(user)
	}
}

// Notices returns a user's recent notices.
func (m *Monitor) Notices(user cluster.User) []Notice {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current(user)
}

// current returns a new slice. The caller holds m.mu.
func (m *Monitor) current(user cluster.User) []Notice {
	return slices.DeleteFunc(slices.Clone(m.notices[user]), func(n Notice) bool { return time.Since(n.repeated) > noticeLifetime })
}
