package shared

import (
	"context"
	"fmt"
	"math"
	"mime"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/spreadsheet"
)

// Markers are the comments on one take, placed on its frames.
type Markers struct {
	Clip     string
	Rate     float64 // frames per second
	Comments []Comment
}

// defaultRate is for takes that have no frame rate of their own.
const defaultRate = 24

// Download is a small generated file.
type Download struct {
	Header map[string]string
	Body   []byte
}

// Markers returns the comments on a share that viewer may read, in the format "edl" or "csv".
func (s *Store) Markers(ctx context.Context, viewer sharing.Person, id int64, format string) (Download, error) {
	e, err := s.find(viewer, id)
	if err != nil {
		return Download{}, err
	}
	m, err := s.markers(ctx, &e)
	if err != nil {
		return Download{}, err
	}
	d := Download{Header: map[string]string{
		"Cache-Control":       "no-store",
		"Content-Disposition": mime.FormatMediaType("attachment", map[string]string{"filename": s.fileName(&e, " markers."+format)}),
	}}
	switch format {
	case "edl":
		d.Header["Content-Type"], d.Body = "text/plain; charset=utf-8", m.EDL()
	case "csv":
		d.Header["Content-Type"], d.Body = "text/csv; charset=utf-8", CSV(m)
	default:
		return Download{}, cluster.Errorf(cluster.Invalid, "The format must be edl or csv.")
	}
	return d, nil
}

// MarkersByTake returns the markers of an owner's takes that have comments, by take ID.
func (s *Store) MarkersByTake(ctx context.Context, owner cluster.User) map[string]Markers {
	out := map[string]Markers{}
	for _, e := range s.entries(sharing.Participant(owner)) {
		if e.Owner == owner && len(e.Comments) > 0 {
			out[e.Take], _ = s.markers(ctx, &e) // the comments of an unreadable clip are still exported
		}
	}
	return out
}

// markers uses the default rate, and also returns an error, if the clip cannot be opened.
func (s *Store) markers(ctx context.Context, e *entry) (Markers, error) {
	m := Markers{Clip: e.Title, Rate: defaultRate, Comments: s.comments(e)}
	info, err := s.clips.Describe(ctx, e.file)
	if rate := info.Rate.Float(); rate >= 1 && !info.Variable {
		m.Rate = rate
	}
	return m, err
}

// frame allows for positions that were rounded down to a millisecond.
func (m Markers) frame(c *Comment) int64 { return int64(float64(c.Millis+1) * m.Rate / 1000) }

// timecode is non-drop, and starts at the given hour.
func (m Markers) timecode(hour, frame int64) string {
	base := int64(math.Round(m.Rate))
	s := frame/base + hour*3600
	return fmt.Sprintf("%02d:%02d:%02d:%02d", s/3600%24, s/60%60, s%60, frame%base)
}

// edlText keeps text on one line and out of the marker's other fields.
func edlText(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "|", "/")
}

// EDL returns the list that DaVinci Resolve imports as timeline markers, for a timeline that has the
// clip at 01:00:00:00. A frame can have only one marker, so comments on the same frame are joined.
func (m Markers) EDL() []byte {
	out := fmt.Appendf(nil, "TITLE: %s\r\nFCM: NON-DROP FRAME\r\n", edlText(m.Clip))
	for event, rest := 1, m.Comments; len(rest) > 0; event++ {
		frame, name, colour := m.frame(&rest[0]), rest[0].AuthorName, "Blue"
		var notes []string
		for ; len(rest) > 0 && m.frame(&rest[0]) == frame; rest = rest[1:] {
			notes = append(notes, "@"+rest[0].AuthorName+": "+rest[0].Text) // no note may start like an event number
			if rest[0].Staff {
				colour = "Red"
			}
		}
		in, after := m.timecode(1, frame), m.timecode(1, frame+1)
		out = fmt.Appendf(out, "\r\n%03d  001      V     C        %s %s %s %s  \r\n%s |C:ResolveColor%s |M:%s |D:1\r\n",
			event, in, after, in, after, edlText(strings.Join(notes, " ")), colour, edlText(name))
	}
	return out
}

// CSV returns one row per comment, with timecodes from the start of each clip.
func CSV(all ...Markers) []byte {
	rows := [][]string{{"Clip", "Timecode", "Seconds", "Frame rate", "Author", "Comment", "Private", "Written (UTC)"}}
	for _, m := range all {
		for _, c := range m.Comments {
			private := ""
			if c.Private {
				private = "yes"
			}
			rows = append(rows, []string{
				spreadsheet.Text(m.Clip), m.timecode(0, m.frame(&c)), fmt.Sprintf("%.3f", float64(c.Millis)/1000),
				strconv.FormatFloat(math.Round(m.Rate*1000)/1000, 'f', -1, 64), spreadsheet.Text(c.AuthorName), spreadsheet.Text(c.Text),
				private, time.UnixMilli(c.Created).UTC().Format(time.DateTime),
			})
		}
	}
	return spreadsheet.CSV(rows)
}
