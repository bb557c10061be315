package seat

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Config of Seats. Its functions are called often and must not block.
type Config struct {
	Classroom func(func(*classroom.Table))
	Files     func(func(*files.Table))
	Handouts  func(cluster.User) []userdata.Handout // the newest last
	Shares    func(cluster.User) string             // changes with their list of shared takes. Nil: there are none
	Propose   cluster.Proposer
	Quotas    *quota.Book
	Queue     func(cluster.User) Queue  // how the queue stands for them. Nil: it is open for everybody
	Called    func(actor string) string // how participants know who acted. Nil: as the table does
	Name      func(cluster.User) string // how people call a participant. Nil: by their sign-in
	TimeZone  func() cluster.TimeZone   // the workshop's. Nil: not set
	Course    func() course.Table       // nil: untitled and running
	Now       func() time.Time

	// OwnShares returns a version that changes only with the user's own shares and their comments. It may be nil.
	OwnShares func(cluster.User) string
	// MissingRoutes returns the notices about node packs' refused requests, or nil. It may be nil.
	MissingRoutes func(cluster.User) any
	// Repeats returns the notices about jobs that only repeat a take, or nil. It may be nil.
	Repeats func(cluster.User) any
	// Titles returns a function that gives the name to show for a workflow. Nil: names are shown unchanged.
	Titles func() func(name string) string
	// Losses may be nil.
	Losses Losses
	// Account returns an ID that changes when a username may have passed to someone else. It may be nil.
	Account func(cluster.User) string
	// Joined returns when an account was added, which a new password doesn't change. It may be nil.
	Joined func(cluster.User) int64
}

// Losses lists a user's lost files, the latest first. state.Machine implements it.
type Losses interface {
	LostItems(u cluster.User) []state.LostItem
}

// Queue is how the queue stands for one person.
type Queue struct {
	Paused *Pause
	Class  string // what the class does, in words for them; "" = everybody's jobs run
	Since  int64  // when that began
}

// Pause is who lets none of somebody's jobs begin, and why.
type Pause struct {
	Actor string `json:"actor"`
	Why   string `json:"why"`
	At    int64  `json:"at"`
}

// Seats are everybody's.
type Seats struct{ cfg Config }

// New makes Seats.
func New(cfg Config) *Seats {
	if cfg.Queue == nil {
		cfg.Queue = func(cluster.User) Queue { return Queue{} }
	}
	if cfg.Called == nil {
		cfg.Called = func(actor string) string { return actor }
	}
	if cfg.Name == nil {
		cfg.Name = func(u cluster.User) string { return string(u) }
	}
	if cfg.TimeZone == nil {
		cfg.TimeZone = func() cluster.TimeZone { return cluster.TimeZone{} }
	}
	if cfg.Course == nil {
		cfg.Course = func() course.Table { return course.Table{} }
	}
	if cfg.Titles == nil {
		cfg.Titles = func() func(string) string { return func(name string) string { return name } }
	}
	return &Seats{cfg}
}

// now is what concerns one person now, as GET /workshop/class and their open pages have
// it. Times are milliseconds since 1970 and name what they belong to.
type now struct {
	User     cluster.User `json:"user"`
	Name     string       `json:"name"`
	Said     []said       `json:"said"` // the newest first
	Hand     *hand        `json:"hand"`
	Paused   *Pause       `json:"paused"`
	Class    string       `json:"class"`
	Since    int64        `json:"class_since,omitempty"`
	Read     []int64      `json:"read"`     // times of what they have read
	Handouts []handout    `json:"handouts"` // the newest first
	Shares   string       `json:"shares_version,omitempty"`
	MyShares string       `json:"my_shares_version"`
	Look     look         `json:"look"`
	TimeZone string       `json:"time_zone,omitempty"` // IANA name, "" = not set
	Course   courseState  `json:"course,omitzero"`

	Account       string `json:"account,omitempty"`
	Joined        int64  `json:"joined,omitempty"`
	MissingRoutes any    `json:"missing_routes,omitempty"`
	Repeats       any    `json:"repeats,omitempty"`

	Lost      []state.LostItem `json:"lost,omitempty"` // at most maxLost
	LostCount int              `json:"lost_count,omitempty"`
}

// courseState is the course as one participant sees it.
type courseState struct {
	Title    string `json:"title,omitempty"`
	ReadOnly bool   `json:"read_only,omitempty"`
	LastDay  string `json:"last_day,omitempty"` // of download-only access, such as 2027-01-18
}

// handout adds the name to show, which for a template is its title.
type handout struct {
	userdata.Handout
	Title string `json:"title"`
}

// said is a sentence that was said to them.
type said struct {
	At    int64  `json:"at"`
	Actor string `json:"actor"`
	Text  string `json:"text"`
}

// hand is theirs, while it is up.
type hand struct {
	At   int64  `json:"at"`
	Text string `json:"text"`
}

// Bounds of what is told: older sentences are no news any more.
const (
	maxSaid     = 10 // Older messages are listed only while they are unread.
	saidFor     = 12 * time.Hour
	maxHandouts = 30
	maxRead     = 100
	maxLost     = 20
)

// readKey is the setting that holds what somebody has read: it follows them to other
// browsers and gateways.
const readKey = "Workshop.Read"

// of returns what concerns a user now, except for the version of all shares.
func (s *Seats) of(u cluster.User) now {
	q := s.cfg.Queue(u)
	n := now{User: u, Name: s.cfg.Name(u), Paused: q.Paused, Class: q.Class, Since: q.Since, Said: []said{}, Handouts: []handout{}, Read: s.read(u)}
	n.TimeZone = s.cfg.TimeZone().Name()
	if s.cfg.Account != nil {
		n.Account = s.cfg.Account(u)
	}
	if s.cfg.Joined != nil {
		n.Joined = s.cfg.Joined(u)
	}
	if s.cfg.OwnShares != nil {
		n.MyShares = s.cfg.OwnShares(u)
	}
	if s.cfg.MissingRoutes != nil {
		n.MissingRoutes = s.cfg.MissingRoutes(u)
	}
	if s.cfg.Repeats != nil {
		n.Repeats = s.cfg.Repeats(u)
	}
	if s.cfg.Losses != nil {
		lost := s.cfg.Losses.LostItems(u)
		n.Lost, n.LostCount = lost[:min(len(lost), maxLost)], len(lost)
	}
	current := s.cfg.Course()
	if n.Course.Title = current.Title; current.ReadOnly(u) {
		n.Course.ReadOnly, n.Course.LastDay = true, current.LastDay(s.cfg.TimeZone())
	}
	since := s.cfg.Now().Add(-saidFor).UnixMilli()
	s.cfg.Classroom(func(t *classroom.Table) {
		for _, one := range slices.Backward(t.Said()) {
			if one.For(u) && one.At > since && (len(n.Said) < maxSaid || !slices.Contains(n.Read, one.At)) {
				n.Said = append(n.Said, said{one.At, s.cfg.Called(one.Actor), one.Text})
			}
		}
		if h, up := t.Hand(u); up {
			n.Hand = &hand{h.At, h.Text}
		}
		n.Look = s.look(t, u)
	})
	given, title := s.cfg.Handouts(u), s.cfg.Titles()
	for _, h := range slices.Backward(given[max(0, len(given)-maxHandouts):]) {
		h.Actor = s.cfg.Called(h.Actor)
		n.Handouts = append(n.Handouts, handout{h, title(h.Name)})
	}
	return n
}

// read is what a user has read. Their page wrote it: it can be anything.
func (s *Seats) read(u cluster.User) []int64 {
	all := []int64{}
	s.cfg.Files(func(t *files.Table) {
		for _, set := range t.Settings(u) {
			if set.Key == readKey && json.Unmarshal(set.Value, &all) != nil {
				all = []int64{}
			}
		}
	})
	return append([]int64{}, all[max(0, len(all)-maxRead):]...)
}

// Message is what open pages of a user hear: the same as GET /workshop/class.
func (s *Seats) Message(u cluster.User) []byte {
	n := s.of(u)
	if s.cfg.Shares != nil {
		n.Shares = s.cfg.Shares(u)
	}
	return n.encode()
}

// BriefMessage returns Message without shares_version, so other people's shares and comments don't change it.
func (s *Seats) BriefMessage(u cluster.User) []byte { return s.of(u).encode() }

func (n now) encode() []byte {
	raw, err := json.Marshal(n)
	if err != nil {
		return nil // of strings and numbers: it cannot fail
	}
	return raw
}

// Class is GET /workshop/class.
func (s *Seats) Class(c *web.Call) { c.JSON(s.Message(c.User)) }
