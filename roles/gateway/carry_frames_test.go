//go:build e2e

package gateway_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// exportedShot is a numbered clip with its trim and a comment.
type exportedShot struct {
	clip             mediatest.Clip
	in, out, comment int64
	upload, deleted  bool
}

func TestExportedTimelinesHaveTheFramesOfTheCut(t *testing.T) {
	starts := func(timecode string) []string { return []string{"-timecode", timecode} }
	for name, shots := range map[string][]exportedShot{
		"29.97": {
			{clip: mediatest.Clip{Rate: "24", Frames: 48, AudioSeconds: 3, Args: starts("18:45:23:10")}, in: 13, out: 41, comment: 20},
			{clip: mediatest.Clip{Rate: "30000/1001", Frames: 50, Ext: ".mov", Args: starts("00:00:59;20")}, in: 12, out: 45, comment: 44},
			{clip: mediatest.Clip{Rate: "25"}, in: 2, out: 9, deleted: true},
			{clip: mediatest.Clip{Rate: "16", Frames: 33}, in: 5, out: 33, comment: 5},
			{clip: mediatest.Clip{Rate: "24000/1001", Frames: 30, AudioSeconds: 1, Args: starts("01:00:00:00")}, in: 1, out: 29, upload: true},
		},
		"24": {
			{clip: mediatest.Clip{Rate: "24"}, out: 3, deleted: true},
			{clip: mediatest.Clip{Rate: "16", Frames: 33, AudioSeconds: 2}, in: 7, out: 30, comment: 8},
			{clip: mediatest.Clip{Rate: "24", Frames: 30, Args: starts("09:59:59:20")}, in: 3, out: 30, comment: 29},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := openClass(t)
			timeline := w.numberedCut(shots)
			if rate := fmt.Sprintf("%.4g", timeline.Rate.Float()); rate != name {
				t.Fatalf("the cut has %s fps", rate)
			}
			var want []int
			var audio []bool
			var markers []e2e.TimelineMarker
			for n, clip := range timeline.Clips {
				for i := range clip.Length {
					frame := timeline.SourceFrame(clip, i)
					number := 1000*n + int(frame)
					if clip.Gap {
						number = -1
					} else if frame == shots[n].comment && frame > 0 && !slices.Contains(want, number) {
						markers = append(markers, e2e.TimelineMarker{At: len(want), Text: fmt.Sprintf("%s: shot %d", ann, n)})
					}
					want, audio = append(want, number), append(audio, shots[n].clip.AudioSeconds > 0)
				}
			}

			bundle := filepath.Join(t.TempDir(), "cut.otioz")
			if err := os.WriteFile(bundle, []byte(w.get(ann, editingZIP).want(t, 200).body), 0o600); err != nil {
				t.Fatal(err)
			}
			editing, home := unpackFiles(t, w.unzipped(ann, editingZIP)), unpackFiles(t, w.carried(ann, ""))
			checked := []string{editing + "/content.otio", editing + "/Cut.edl", home + "/Starred films.otio"}
			if name == "24" { // each file costs several runs of ffmpeg
				checked = []string{bundle, home + "/Starred films.edl"}
			}
			for _, file := range checked {
				read := e2e.ReadTimeline(t, file)
				got := read.Numbers(t)
				if len(got) != len(want) || math.Abs(read.Rate-timeline.Rate.Float()) > 1e-9 || !slices.Equal(read.Markers, markers) {
					t.Fatalf("%s has %d frames at %v fps and the markers %v, want %d and %v", file, len(got), read.Rate, read.Markers, len(want), markers)
				}
				for _, clip := range timeline.Clips {
					// An EDL has one rate, so it can't say where between two of its frames a slower clip starts.
					inexact := filepath.Ext(file) == ".edl" && clip.Rate != timeline.Rate
					for i := clip.Start; i < clip.Start+clip.Length; i++ {
						near := inexact && i > clip.Start && max(got[i]-want[i], want[i]-got[i]) == 1
						if got[i] != want[i] && !near || read.Frames[i].Audio != audio[i] {
							t.Errorf("%s: frame %d shows %d with audio %t, want %d and %t", file, i, got[i], read.Frames[i].Audio, want[i], audio[i])
						}
					}
				}
			}
			fmt.Printf("timelines rate=%s shots=%d frames=%d markers=%d files=%d\n", name, len(shots), len(want), len(markers), len(checked))
		})
	}
}

// numberedCut saves a cut of ann's in which the frames of shot n are numbered from 1000n. It has no
// format, like one from an earlier release, so it takes the highest rate of its videos.
func (w *world) numberedCut(shots []exportedShot) cut.Timeline {
	w.t.Helper()
	var trims []trim
	var deleted []string
	for n, s := range shots {
		s.clip.First = 1000 * n
		file := s.clip.File(w.t)
		name := fmt.Sprintf("Café #%d; 50%% done%s", 9-n, filepath.Ext(file))
		if s.upload {
			w.putUpload(name, fileContents(w.t, file))
		} else {
			w.saveFiles(fmt.Sprint("p", n), fmt.Sprintf(`{"id":"flow-%d"}`, n), name, fileContents(w.t, file))
		}
		id := w.cutSource(name)
		trims = append(trims, trim{id, s.in, s.out})
		if s.deleted {
			deleted = append(deleted, id)
		}
	}
	w.saveTrims("Night walk", trims...)
	w.dropCutFormat()
	for _, id := range deleted {
		w.post(ann, "/workshop/takes/remove", `{"ids":["`+id+`"]}`).want(w.t, 200)
	}
	var timeline cut.Timeline
	w.get(ann, "/workshop/cut").want(w.t, 200).json(w.t, &timeline)
	for n, s := range shots {
		if rate := timeline.Clips[n].Rate; s.comment > 0 {
			share := w.share(ann, trims[n].id, `{"class":true}`)
			w.comment(ann, share.ID, fmt.Sprintf(`{"text":"shot\n%d","at_ms":%d}`, n, s.comment*1000*rate.Den/rate.Num))
			w.comment(ann, share.ID, `{"text":"trimmed off","at_ms":0}`)
		}
	}
	return timeline
}

// dropCutFormat makes ann's cut one from an earlier release, which takes its rate and size from its videos.
func (w *world) dropCutFormat() {
	w.t.Helper()
	var saved struct {
		Films []struct{ Cut map[string]any }
	}
	w.get(ann, filmsDocument).want(w.t, 200).json(w.t, &saved)
	delete(saved.Films[0].Cut, "format")
	w.forgetFilms()
	w.putCutDocument(".workshop/cut.json", saved.Films[0].Cut)
}

func unpackFiles(t *testing.T, contents map[string]string) string {
	t.Helper()
	folder := t.TempDir()
	for name, content := range contents {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}
