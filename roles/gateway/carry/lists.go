package carry

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/spreadsheet"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
)

// lists are the files about the others. at is when the newest take was made.
func lists(list []packed, t *timeline, at int64, zone cluster.TimeZone, model func(string) catalogue.Model) []parcel.File {
	out := []parcel.File{
		written("Contact sheet.html", at, sheet(list, t, zone)),
		written("Takes.csv", at, takesTable(list, zone)),
		written("Models.csv", at, modelsTable(list, model)),
	}
	for i, edl := range t.edls() {
		name := "Starred films.edl"
		if i > 0 {
			name = fmt.Sprintf("Starred films %d.edl", i+1)
		}
		out = append(out, written(name, at, edl))
	}
	if len(t.events) > 0 {
		out = append(out, written("Starred films.otio", at, t.otio()))
	}
	return out
}

// maxPromptCell bounds a prompt in Takes.csv, in bytes. The take's workflow has all of it.
const maxPromptCell = 4000

// takesTable has one row per take. Programs read it, so new columns go at the end.
func takesTable(list []packed, zone cluster.TimeZone) []byte {
	rows := [][]string{{
		"File", "Shot", "Take", "Mark", "Note", "Made (UTC)", "Seed", "Steps", "Model", "GPU seconds", "Frames", "Frames a second",
		"Seconds", "Variable frame rate", "Audio channels", "Clip name", "Made (workshop time)", "All seeds", "Prompt", "Film", "Shot number", "Version",
	}}
	for i := range list {
		t := &list[i]
		made := time.UnixMilli(t.File.Created)
		prompt := t.Facts.Prompt
		if t.Facts.PromptAsTyped() {
			prompt = "As typed: " + prompt
		}
		var seconds, variable string
		if t.video.Frames > 0 {
			seconds = strconv.FormatFloat(t.video.Seconds, 'f', 3, 64)
		}
		if t.video.Variable {
			variable = "yes"
		}
		rows = append(rows, []string{
			t.Path, spreadsheet.Text(t.Shot), number(t.Number), string(t.Mark), spreadsheet.Text(t.Note), made.UTC().Format(time.DateTime),
			spreadsheet.Seed(t.Facts.Seed()), number(t.Facts.Steps), spreadsheet.Text(t.Facts.Model), number(t.GPUTime / 1000), number(cmp.Or(t.video.Frames, int64(len(t.Frames())))), formatRate(t.video.Rate.Float()),
			seconds, variable, number(int64(t.video.Audio.Channels)), spreadsheet.Text(t.Clip), zone.Stamp(made, time.DateTime),
			spreadsheet.Seed(strings.Join(t.Facts.Seeds, " ")), spreadsheet.Text(cluster.Plain(prompt, maxPromptCell)),
			spreadsheet.Text(t.Film), number(int64(t.ShotNumber)), t.Stage(),
		})
	}
	return spreadsheet.CSV(rows)
}

func modelsTable(list []packed, model func(string) catalogue.Model) []byte {
	used := map[string]int64{}
	for _, t := range list {
		for _, m := range t.Models {
			used[m]++
		}
	}
	rows := [][]string{{"Model", "Takes", "Folder", "Bytes", "SHA-256", "Link", "Licence", "Licence page"}}
	for _, name := range slices.Sorted(maps.Keys(used)) {
		m := model(name)
		rows = append(rows, []string{
			spreadsheet.Text(name), number(used[name]), spreadsheet.Text(m.Folder), number(m.Size), string(m.SHA256), spreadsheet.Text(cmp.Or(m.Pinned, m.Link)), spreadsheet.Text(m.KnownLicence().Name), spreadsheet.Text(m.KnownLicence().Link),
		})
	}
	return spreadsheet.CSV(rows)
}

func number(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}
