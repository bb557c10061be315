package carry

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
)

// lists are the files about the others. at is when the newest take was made.
func lists(list []packed, at int64, model func(string) catalogue.Model) []parcel.File {
	out := []parcel.File{
		written("Contact sheet.html", at, sheet(list)),
		written("Takes.csv", at, takesTable(list)),
		written("Models.csv", at, modelsTable(list, model)),
	}
	if edl := cut(list); edl != nil {
		out = append(out, written("Starred films.edl", at, edl))
	}
	return out
}

func takesTable(list []packed) []byte {
	rows := [][]string{{"File", "Shot", "Take", "Mark", "Note", "Made (UTC)", "Seed", "Steps", "Model", "GPU seconds", "Frames", "Frames a second"}}
	for _, t := range list {
		rows = append(rows, []string{
			t.Path, t.Shot, number(t.Number), string(t.Mark), t.Note, time.UnixMilli(t.File.Created).UTC().Format(time.DateTime),
			t.Seed, number(t.Steps), t.Model, number(t.GPUTime / 1000), number(t.length.frames), number(t.length.rate),
		})
	}
	return table(rows)
}

func modelsTable(list []packed, model func(string) catalogue.Model) []byte {
	used := map[string]int64{}
	for _, t := range list {
		for _, m := range t.Models {
			used[m]++
		}
	}
	rows := [][]string{{"Model", "Takes", "Folder", "Bytes", "SHA-256", "Link", "Licence", "Licence page"}}
	for name, n := range used {
		m := model(name)
		rows = append(rows, []string{name, number(n), m.Folder, number(m.Size), string(m.SHA256), cmp.Or(m.Pinned, m.Link), m.Licence.Name, m.Licence.Link})
	}
	slices.SortFunc(rows[1:], func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
	return table(rows)
}

func number(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// table writes rows for a spreadsheet, which would take a text that begins so for a formula.
func table(rows [][]string) []byte {
	b := bytes.NewBufferString("\ufeff") // or Excel reads it as Latin-1
	w := csv.NewWriter(b)
	for _, row := range rows {
		for i, cell := range row {
			if strings.HasPrefix(cell, "=") || strings.HasPrefix(cell, "+") || strings.HasPrefix(cell, "-") || strings.HasPrefix(cell, "@") {
				row[i] = "'" + cell
			}
		}
		_ = w.Write(row) // into memory
	}
	w.Flush()
	return b.Bytes()
}

// cut is a list of the starred films, one after the other, in the CMX 3600 form that editing
// programs read; nil if there is none whose length is known.
func cut(list []packed) []byte {
	var b strings.Builder
	at, reel, n := int64(0), int64(0), 0 // the reel has the rate of its first film
	for _, t := range list {
		if t.Mark != takes.Star || t.length.frames == 0 || n == 999 { // its numbers have three digits
			continue
		}
		if n == 0 {
			b.WriteString("TITLE: Starred films\nFCM: NON-DROP FRAME\n")
			reel = t.length.rate
			at = 3600 * reel // it begins at one o'clock
		}
		n++
		rate, frames := t.length.rate, t.length.frames
		end := at + (frames*reel+rate-1)/rate
		fmt.Fprintf(&b, "\n%03d  AX       V     C        %s %s %s %s\n* FROM CLIP NAME: %s\n", n,
			timecode(0, rate), timecode(frames, rate), timecode(at, reel), timecode(end, reel), line(t.Path[strings.LastIndexByte(t.Path, '/')+1:]))
		if t.Note != "" {
			fmt.Fprintf(&b, "* COMMENT: %s\n", line(t.Note))
		}
		at = end
	}
	if n == 0 {
		return nil
	}
	return []byte(b.String())
}

func timecode(frame, rate int64) string {
	s := frame / rate
	return fmt.Sprintf("%02d:%02d:%02d:%02d", s/3600, s/60%60, s%60, frame%rate)
}

// line keeps what somebody wrote in one line.
func line(s string) string { return strings.Join(strings.Fields(s), " ") }

func sorted(m map[files.Place]files.File) []files.Place {
	out := make([]files.Place, 0, len(m))
	for at := range m {
		out = append(out, at)
	}
	slices.SortFunc(out, func(a, b files.Place) int {
		return cmp.Or(cmp.Compare(a.Area, b.Area), cmp.Compare(a.Path(), b.Path()))
	})
	return out
}
