package cut

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// documentPath starts with a dot, so ComfyUI's page doesn't list it. The Storage page also reads the
// clips' IDs from it.
const documentPath = ".workshop/cut.json"

const (
	// MaxRequest limits a request's body and the saved document, in bytes.
	MaxRequest = 256 << 10

	defaultTitle = "My cut"
	maxName      = 200 // bytes
	// These keep the products in rescale and SourceFrame within 63 bits.
	maxFrame, maxRateTerm = 1 << 23, 1 << 18
	maxSide               = 1 << 16
)

// Service reads and saves cuts. All fields are required.
type Service struct {
	Documents *userdata.Store
	Takes     *takes.Desk
	Shots     *shots.Index
	Media     *media.Store
	Dailies   func(func(*dailies.Table, *jobs.Table))
	Film      *film.Service
	Files     func(func(*files.Table))
	Propose   cluster.Proposer
	Blobs     blob.Store
	Comments  func(context.Context, cluster.User) map[string]shared.Markers // by take ID
	Now       func() time.Time
}

// document is a saved cut. Its owner can also write it through /userdata, so it is validated when read.
type document struct {
	Title  string  `json:"title"`
	Shots  []shot  `json:"clips"`
	Format *format `json:"format,omitempty"` // nil in a cut from an earlier release
	finish
}

// shot is a saved clip, with enough about its file to keep its place as a gap.
type shot struct {
	ID       string             `json:"id"` // of a take or an upload
	Name     string             `json:"name"`
	Shot     string             `json:"shot_id,omitempty"`
	Frames   int64              `json:"frames,omitempty"` // of the whole video
	In       int64              `json:"in"`
	Out      int64              `json:"out"`
	Rate     mediafile.Fraction `json:"rate"`
	Variable bool               `json:"variable,omitempty"`
	Still    bool               `json:"still,omitempty"`
	Width    int                `json:"width"`
	Height   int                `json:"height"`
	Muted    bool               `json:"muted,omitempty"`
	Card     string             `json:"card,omitempty"` // the text of a title card, which the page drew into this still
}

func (s *shot) valid() bool {
	return s.ID != "" && len(s.ID) <= maxName && 0 <= s.In && s.In < s.Out && s.Out <= maxFrame &&
		validRate(s.Rate) && min(s.Width, s.Height) >= 0 && max(s.Width, s.Height) <= maxSide
}

func validRate(r mediafile.Fraction) bool {
	return min(r.Num, r.Den) > 0 && max(r.Num, r.Den) <= maxRateTerm
}

// validate checks a document from outside, and tidies its names.
func (d *document) validate() error {
	if d.Title = oneLine(d.Title); d.Title == "" {
		d.Title = defaultTitle
	}
	if d.Format != nil && !d.Format.valid() {
		d.Format = nil
	}
	for i := range d.Shots {
		if d.Shots[i].Name = oneLine(d.Shots[i].Name); !d.Shots[i].valid() {
			return cluster.Errorf(cluster.Invalid, "Shot %d needs an ID, a frame rate, and an in point before its out point.", i+1)
		}
		if len(d.Shots[i].Card) > maxCard {
			return cluster.Errorf(cluster.Invalid, "The title card at shot %d has too much text.", i+1)
		}
	}
	if err := d.finish.validate(); err != nil {
		return err
	}
	return checkLimits(d.Shots)
}

func oneLine(s string) string {
	words := strings.FieldsFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
	return strings.TrimSpace(cluster.Clip(strings.Join(words, " "), maxName))
}

// revisionOf identifies a document's contents. It is "" while nothing is saved.
func revisionOf(raw []byte) string {
	if raw == nil {
		return ""
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:8])
}

// read returns the saved cut, or nil if there is none or it is invalid.
func (s *Service) read(ctx context.Context, u cluster.User) (_ *document, revision string, err error) {
	raw, err := s.Documents.Contents(ctx, u, documentPath, MaxRequest)
	var d document
	if json.Unmarshal(raw, &d) != nil || d.validate() != nil {
		return nil, revisionOf(raw), err
	}
	return &d, revisionOf(raw), err
}

var errChanged = cluster.Errorf(cluster.Conflict, "Your cut was changed in another tab or on another device.")

func documentOf(t *Timeline) *document {
	d := &document{Title: t.Title, Shots: make([]shot, len(t.Clips)), Format: t.savedFormat(), finish: t.finish}
	for i := range t.Clips {
		d.Shots[i] = t.Clips[i].saved
	}
	return d
}

// write saves a timeline if the saved cut still has the given revision, and returns the new one.
// Repeating a save succeeds, because its first response may have been lost.
func (s *Service) write(c *web.Call, t Timeline, revision string, keepPrevious bool) (string, error) {
	d := documentOf(&t)
	if err := checkLimits(d.Shots); err != nil {
		return "", err
	}
	raw, err := json.Marshal(d)
	if err != nil {
		return "", err
	}
	if len(raw) > MaxRequest {
		return "", web.TooLarge(MaxRequest)
	}
	old, current, err := s.read(c, c.User)
	if err == nil && current == revision && current != revisionOf(raw) {
		err = s.keepReplaced(c, old, d, keepPrevious)
	}
	if err != nil {
		return "", err
	}
	return revisionOf(raw), s.Documents.SaveIf(c, documentPath, raw, func() error {
		_, current, err := s.read(c, c.User)
		if err == nil && current != revision && current != revisionOf(raw) {
			return errChanged
		}
		return err
	})
}

// Timeline returns the caller's cut, made from their starred takes if they haven't saved one.
// It fails if the film or a shot's file can't be read.
func (s *Service) Timeline(c *web.Call) (Timeline, error) {
	lib := s.library(c)
	t, _, err := s.current(c, lib)
	return t, cmp.Or(err, lib.filmErr, t.checkReadable())
}

func (s *Service) current(c *web.Call, lib *library) (t Timeline, revision string, err error) {
	d, revision, err := s.read(c, c.User)
	switch {
	case err != nil:
	case d == nil:
		t = lib.starred(c)
	default:
		t = lib.resolve(c, d)
		if lib.film.Title != "" {
			t.Title = lib.title()
		}
	}
	lib.leaveGaps(&t, func(_ *Clip, ref cluster.Ref) bool { return blob.IsLost(s.Blobs, ref) })
	return t, revision, err
}

// Uses reports whether a result is in its owner's saved cut. It reports true if the cut can't be read now.
func (s *Service) Uses(ctx context.Context, u cluster.User, result files.Place) bool {
	f, _ := s.Media.UserFile(u, result.Path()+" [output]")
	ids, err := s.savedIDs(ctx, u)
	return err != nil || slices.Contains(ids, sourceID(&f))
}

// Contains returns a test for the files in a participant's saved cut. An unreadable cut has none.
func (s *Service) Contains(ctx context.Context, u cluster.User) func(*files.File) bool {
	ids, _ := s.savedIDs(ctx, u) // People must still be able to free space.
	return func(f *files.File) bool { return slices.Contains(ids, sourceID(f)) }
}

// savedIDs returns the ID of each shot in the saved cut and of its soundtrack, without opening any media.
func (s *Service) savedIDs(ctx context.Context, u cluster.User) ([]string, error) {
	ids := []string{}
	d, _, err := s.read(ctx, u)
	if d != nil {
		for i := range d.Shots {
			ids = append(ids, d.Shots[i].ID)
		}
		if d.Soundtrack != nil {
			ids = append(ids, d.Soundtrack.ID)
		}
	}
	return ids, err
}
