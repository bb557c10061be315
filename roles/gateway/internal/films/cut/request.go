package cut

import (
	"cmp"
	"encoding/json"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
)

// saveRequest is an edit of the cut. Every field that it omits, except the clips, keeps its stored value.
type saveRequest struct {
	decisions
	Revision     string          `json:"revision"`
	KeepPrevious bool            `json:"keep_previous"`
	Restore      string          `json:"restore"` // the ID of a version, whose title, format and shot list return too
	Title        string          `json:"title"`
	Clips        []requestedClip `json:"clips"`
	Soundtrack   json.RawMessage `json:"soundtrack"` // null removes it
	FadeIn       *float64        `json:"fade_in"`
	FadeOut      *float64        `json:"fade_out"`

	restored film.Version
}

type saveResult struct {
	Revision string `json:"revision"`
	Previous string `json:"previous,omitempty"` // the ID of the version that holds what was replaced
}

type requestedClip struct {
	shot
	Muted *bool   `json:"muted"`
	Fill  *bool   `json:"fill"`
	Card  *string `json:"card"`
}

// applyTo returns the edited document, which is not yet validated.
func (r *saveRequest) applyTo(stored *document) (*document, error) {
	if r.Clips == nil {
		return nil, cluster.Errorf(cluster.Invalid, "The request has no list of clips.")
	}
	if len(r.Clips) > MaxClips {
		return nil, errTooManyClips
	}
	d := &document{Title: r.Title, Shots: make([]shot, len(r.Clips))}
	d.FadeIn, d.FadeOut = *cmp.Or(r.FadeIn, &stored.FadeIn), *cmp.Or(r.FadeOut, &stored.FadeOut)
	for i, was := range r.matchClips(stored.Shots) {
		c := &r.Clips[i]
		d.Shots[i] = c.shot
		d.Shots[i].Muted, d.Shots[i].Card = *cmp.Or(c.Muted, &was.Muted), *cmp.Or(c.Card, &was.Card)
		fill := was.Fill || was.ID == ""
		d.Shots[i].Fill = *cmp.Or(c.Fill, &fill)
	}
	if stored.Soundtrack != nil {
		copied := *stored.Soundtrack
		d.Soundtrack = &copied
	}
	if len(r.Soundtrack) == 0 {
		return d, nil
	}
	var named struct{ ID string }
	if json.Unmarshal(r.Soundtrack, &named) == nil && d.Soundtrack != nil && named.ID != "" && named.ID != d.Soundtrack.ID {
		d.Soundtrack.Name, d.Soundtrack.Seconds = "", 0 // those of the previous file
	}
	if json.Unmarshal(r.Soundtrack, &d.Soundtrack) != nil {
		return nil, cluster.Errorf(cluster.Invalid, "The soundtrack must be null, or an object with an id and with numbers for its offset, level and fades.")
	}
	return d, nil
}

// matchClips returns the stored shot that each clip was, or the zero value. Among several uses of one
// file, it matches those with the same trim, and then the rest in order.
func (r *saveRequest) matchClips(stored []shot) []shot {
	matches, taken := make([]shot, len(r.Clips)), make([]bool, len(stored))
	for _, exact := range []bool{true, false} {
		for i := range r.Clips {
			c := &r.Clips[i]
			for n := 0; n < len(stored) && matches[i].ID == ""; n++ {
				if s := &stored[n]; !taken[n] && s.ID == c.ID && (!exact || s.In == c.In && s.Out == c.Out) {
					matches[i], taken[n] = *s, true
				}
			}
		}
	}
	return matches
}
