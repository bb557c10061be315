package delivery_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gpu/internal/delivery"
)

func sized(extra int, kind, data string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(data)+extra))) + kind + data
}

func png(pixels, savedAt string) string {
	chunk := func(kind, data string) string { return sized(0, kind, data) + "crc!" }
	return "\x89PNG\r\n\x1a\n" + chunk("tEXt", "CreationTime\x00"+savedAt) + chunk("IDAT", pixels) + chunk("IEND", "")
}

func mp4(frames, savedAt string) string {
	return sized(8, "ftyp", "isom") + sized(8, "mdat", frames) + sized(8, "moov", sized(8, "udta", savedAt))
}

func combined(name, workflow string) string {
	return fmt.Sprintf(`{"gifs":[{"filename":%q,"subfolder":"","type":"output","format":"video/h264-mp4","workflow":%q}]}`, name, workflow)
}

// writeVideo writes what Video Combine does for a clip with audio.
func (j *job) writeVideo(frames string) *job {
	at := j.w.now.String()
	return j.write("9", "output/x_00001.png", png(frames[:1], at), "output/x_00001.mp4", mp4(frames, at), "output/x_00001-audio.mp4", mp4(frames+" with audio", at))
}

func (j *job) combine(frames string) string {
	defer j.finish()
	return j.writeVideo(frames).report("9", combined("x_00001-audio.mp4", "x_00001.png"))
}

func TestVideoAndCompanionsKeepOneNumber(t *testing.T) {
	w := newWorld(t)
	w.newJob().combine("ab")
	if got, want := w.newJob().combine("ac"), combined("x_00002-audio.mp4", "x_00002.png"); got != want {
		t.Errorf("the second run is reported as %s, want %s", got, want)
	}
	w.wantNames("output/x_00001.png", "output/x_00001.mp4", "output/x_00001-audio.mp4", "output/x_00002.png", "output/x_00002.mp4", "output/x_00002-audio.mp4")
	video := w.file("output/x_00002-audio.mp4")
	for _, name := range []string{"output/x_00002.png", "output/x_00002.mp4"} {
		if o := w.file(name).Origin; o.Role != files.RoleCompanion || o.CompanionOf != video.Item || video.Origin.Role != files.RoleReported {
			t.Errorf("%s has %+v, and the video %+v", name, o, video)
		}
	}
}

func TestUnchangedSaverAddsNothing(t *testing.T) {
	w := newWorld(t)
	w.newJob().combine("ab")
	want := w.newJob().combine("ac")
	before := w.files()
	for _, j := range []*job{w.newJob(), w.attempt("other branch", graphWith(footage, `,"5":{"class_type":"Note","inputs":{"a":1}}`))} {
		if got := j.combine("ac"); got != want || j.stored != 0 || j.Refusal() != nil {
			t.Errorf("%s is reported as %s and stored %d files, want %s and none", j.prompt, got, j.stored, want)
		}
	}
	w.wantFiles(before)
}

func TestWhatIsNotARepeat(t *testing.T) {
	picked := func(w *world, name string) []files.Picked {
		return []files.Picked{{Place: parsePlace(name), Ref: w.file(name).Ref}}
	}
	for name, second := range map[string]func(*world) *job{
		"other settings": func(w *world) *job {
			return w.attempt("b", graphWith(strings.Replace(footage, "a.mp4", "b.mp4", 1)))
		},
		"video in the bin": func(w *world) *job {
			w.apply(&files.Discard{User: user, Files: picked(w, "output/x_00001-audio.mp4")})
			return w.newJob()
		},
		"companion deleted": func(w *world) *job {
			w.apply(&files.Remove{User: user, Files: picked(w, "output/x_00001.png")})
			return w.newJob()
		},
		"overwritten by an upload": func(w *world) *job { w.upload("output/x_00001.mp4", "other"); return w.newJob() },
		"after a day":              func(w *world) *job { w.now = w.now.Add(25 * time.Hour); return w.newJob() },
	} {
		w := newWorld(t)
		w.newJob().combine("ab")
		if j := second(w); j.combine("ab") != combined("x_00002-audio.mp4", "x_00002.png") || j.stored != 3 {
			t.Errorf("%s: stored %d files, and the user has %v", name, j.stored, slices.Sorted(maps.Keys(w.files())))
		}
	}
}

func TestFramePatternLeadsToItsFrames(t *testing.T) {
	w := newWorld(t)
	run := func(contents string) string {
		j := w.newJob().write("9", "output/x_00001.png", png("a", w.now.String())).frames("9", "output/x_00001.%03d.png", 1, contents)
		defer j.finish()
		return j.report("9", combined("x_00001.%03d.png", "x_00001.png"))
	}
	run("ab")
	for range 2 {
		if got, want := run("ac"), combined("x_00002.%03d.png", "x_00002.png"); got != want {
			t.Errorf("reported as %s, want %s", got, want)
		}
	}
	w.wantNames("output/x_00001.png", "output/x_00001.001.png", "output/x_00001.002.png", "output/x_00002.png", "output/x_00002.001.png", "output/x_00002.002.png")
	first := w.file("output/x_00002.001.png")
	if o := w.file("output/x_00002.png").Origin; first.Origin.Role != files.RoleFrame || o.CompanionOf != first.Item {
		t.Errorf("the first frame is %+v, and the workflow PNG %+v", first, o)
	}
}

func TestNamesOfASecondRun(t *testing.T) {
	for _, c := range []struct{ name, written, second string }{
		{"counter", "a_00001_.exr a_00002_.exr a_00001__ui.json", "a_00003_.exr a_00004_.exr a_00003__ui.json"},
		{"captions", "a_00001_.png a_00001_.txt a_00002_.png a_00002_.txt", "a_00003_.png a_00003_.txt a_00004_.png a_00004_.txt"},
		{"unreported video", "a_00001.mp4 a_00001.png", "a_00002.mp4 a_00002.png"},
		{"numbered text", "text_00001_.txt", "text_00002_.txt"},
		{"chosen frame numbers", "s/p.1001.exr s/p.1002.exr s/p.1001_ui.json", "s/run2/p.1001.exr s/run2/p.1002.exr s/run2/p.1001_ui.json"},
		{"frame numbers that look like a counter", "p_00001.exr p_00002.exr", "run2/p_00001.exr run2/p_00002.exr"},
		{"one frame", "plate0001.exr", "run2/plate0001.exr"},
		{"a date", "cut_20261226.mp4", "cut_20261226_(1).mp4"},
		{"image and caption", "hero.png hero.txt", "run2/hero.png run2/hero.txt"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, want := newWorld(t), map[string]string{}
			for _, content := range []string{"first", "second", "second"} {
				j := w.newJob()
				for i, name := range strings.Fields(c.written) {
					j.write("9", "output/"+name, content+name)
					want["output/"+name] = "first" + name
					want["output/"+strings.Replace(strings.Fields(c.second)[i], "_(", " (", 1)] = "second" + name
				}
				j.finish()
			}
			w.wantFiles(want)
		})
	}
}

func TestLaterFramesContinueASequence(t *testing.T) {
	w := newWorld(t)
	w.newJob().frames("9", "output/p.%04d.exr", 1001, "ab").finish()
	w.newJob().frames("9", "output/p.%04d.exr", 1003, "cd").finish()
	w.wantNames("output/p.1001.exr", "output/p.1002.exr", "output/p.1003.exr", "output/p.1004.exr")
}

func TestOverwrittenFramesStayWithNewOnes(t *testing.T) {
	w := newWorld(t)
	w.newJob().frames("9", "output/p.%04d.exr", 1, "a").finish()
	w.newJob("output/p.0001.exr").frames("", "output/p.%04d.exr", 1, "b").frames("9", "output/p.%04d.exr", 2, "c").finish()
	w.wantFiles(map[string]string{"output/p.0001.exr": "a", "output/run2/p.0001.exr": "b", "output/run2/p.0002.exr": "c"})
}

func TestRoles(t *testing.T) {
	const stills = `{"class_type":"EmptyLatentImage","inputs":{"batch_size":12}}`
	for _, c := range []struct {
		source, pattern string
		want            files.Role
	}{
		{footage, "output/a_%05d_.tiff", files.RoleFrame},
		{footage, "output/a.%04d.exr", files.RoleFrame},
		{stills, "output/a_%05d_.png", files.RoleStandalone},
		{footage, "output/datasets/d/shard_%04d.pkl", files.RoleCompanion},
	} {
		w := newWorld(t)
		w.attempt("a", graphWith(c.source)).frames("9", c.pattern, 1, "abcdefghijkl").finish()
		if got := w.file(fmt.Sprintf(c.pattern, 2)).Origin.Role; got != c.want {
			t.Errorf("%s has role %d, want %d", c.pattern, got, c.want)
		}
	}
}

func TestLongSequenceAcrossBatches(t *testing.T) {
	const pattern, count = "output/a_%05d_.exr", 2000
	contents := strings.Repeat("a", count)
	w := newWorld(t)
	first := w.newJob().frames("9", pattern, 1, contents)
	first.afterSend = func() { // another job saves under the same prefix after the first batch
		first.afterSend = nil
		w.newJob().frames("9", pattern, 1, "x").finish()
	}
	first.finish()
	if all := w.files(); len(all) != count+1 || all["output/a_02000_.exr"] != "a" || all["output/a_02001_.exr"] != "x" {
		t.Fatalf("%d files, and frames 2000 and 2001 are %q and %q", len(all), all["output/a_02000_.exr"], all["output/a_02001_.exr"])
	}
	if again := w.newJob().frames("9", pattern, 1, contents).finish(); again.stored != 0 {
		t.Errorf("an unchanged run stored %d frames", again.stored)
	}
	w.newJob().frames("9", pattern, 1, contents[1:]+"b").finish()
	if all := w.files(); len(all) != 2*count+1 || all["output/a_04001_.exr"] != "b" {
		t.Errorf("with another last frame there are %d files", len(all))
	}
}

func TestIdenticalJobWaitsForTheOneThatIsStoring(t *testing.T) {
	contents := strings.Repeat("a", 300)
	w := newWorld(t)
	first, second := w.newJob().frames("9", "output/a.%04d.exr", 1, contents), w.newJob().frames("9", "output/a.%04d.exr", 1, contents)
	w.active[first.prompt] = true
	waiting, firstDone, secondDone := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	second.pause = func() { close(waiting); <-firstDone }
	first.afterSend = func() {
		first.afterSend = nil
		go func() { secondDone <- second.Remaining(t.Context(), nil) }()
		select {
		case <-waiting:
		case err := <-secondDone:
			t.Fatalf("the second job did not wait: %v", err)
		}
	}
	first.finish()
	close(firstDone)
	if err := <-secondDone; err != nil || second.stored != 0 || len(w.files()) != len(contents) {
		t.Errorf("the second job stored %d files, of %d in all (%v)", second.stored, len(w.files()), err)
	}
}

func TestRetriedJobGetsTheSameNames(t *testing.T) {
	w := newWorld(t)
	run := func(j *job, contents string) string {
		j.frames("8", "output/p.%04d.exr", 1, contents).write("7", "output/notes.txt", contents)
		return j.combine(contents)
	}
	run(w.newJob(), "ab")
	want := run(w.attempt("retried", graphWith(footage)), "cd")
	run(w.newJob(), "ef")
	names := slices.Collect(maps.Keys(w.files()))
	if got := run(w.attempt("retried", graphWith(footage)), "gh"); got != want {
		t.Errorf("the second attempt is reported as %s, the first as %s", got, want)
	}
	w.wantNames(names...)
	if all := w.files(); all["output/run2/p.0002.exr"] != "h" || all["output/notes (1).txt"] != "gh" {
		t.Errorf("the second attempt's files are not in place: %q", all)
	}
}

func TestQuotaRefusesWholeSeriesBeforeTheyTravel(t *testing.T) {
	w := newWorld(t)
	w.quota = 10
	j := w.newJob().frames("9", "output/p.%04d.exr", 1, "abcdefghijk").write("8", "output/notes.txt", "fits").finish()
	w.wantNames("output/notes.txt")
	const want = `Not saved: "p.0001.exr" and 10 more (11 B). Saved: "notes.txt" (4 B).`
	if f := j.Refusal(); j.stored != 1 || f == nil || !strings.Contains(f.Message.Say(), want) || f.NodeID != "9" {
		t.Errorf("stored %d files and refused with %+v", j.stored, f)
	}

	over := w.newJob()
	if over.combine("ab"); over.Refusal() != nil || len(w.files()) != 4 {
		t.Errorf("a reported result over quota is refused with %+v", over.Refusal())
	}
	if f := w.newJob().write("8", "output/notes.txt", "fits").finish().Refusal(); f != nil {
		t.Errorf("a repeat over quota is refused with %+v", f)
	}
}

func TestTooManyFilesAreRefusedUnread(t *testing.T) {
	w := newWorld(t)
	j := w.newJob().frames("9", "output/p.%05d.exr", 1, strings.Repeat("a", files.MaxJobFiles)).write("8", "output/notes.txt", "fits").finish()
	w.wantNames("output/notes.txt")
	const want = `A job can save at most 20,000 files. Not saved: "p.00001.exr" and 19,999 more (20 kB). Saved: "notes.txt" (4 B).`
	if f := j.Refusal(); len(j.opened) != 1 || f == nil || !strings.HasPrefix(f.Message.Say(), want) {
		t.Errorf("read %d files and refused with %+v", len(j.opened), f)
	}
}

func TestInputs(t *testing.T) {
	const name = "input/file.txt"
	t.Run("appending", func(t *testing.T) {
		w := newWorld(t)
		w.newJob().write("9", name, "one").finish()
		w.newJob(name).write("", name, "one two").finish()
		w.newJob(name).write("", name, "one").finish()
		w.wantFiles(map[string]string{name: "one"})
	})
	t.Run("an upload is kept", func(t *testing.T) {
		w := newWorld(t)
		w.upload(name, "mine")
		w.newJob(name).write("", name, "mine").finish()
		w.wantNames(name)
		w.newJob(name).write("", name, "new").finish()
		w.newJob(name).write("", name, "newer").finish()
		w.wantFiles(map[string]string{name: "newer", "input/file (original).txt": "mine"})
	})
	t.Run("not given", func(t *testing.T) {
		w := newWorld(t)
		w.upload(name, "mine")
		for range 2 {
			w.newJob().write("9", name, "new").finish()
		}
		w.wantFiles(map[string]string{name: "mine", "input/file (1).txt": "new"})
	})
	t.Run("changed since it was given", func(t *testing.T) {
		w := newWorld(t)
		w.upload(name, "mine")
		j := w.newJob(name).write("", name, "new")
		w.upload(name, "edited")
		j.finish()
		w.wantFiles(map[string]string{name: "edited", "input/file (1).txt": "new"})
	})
	t.Run("a dataset is saved again", func(t *testing.T) {
		const shard, index = "output/datasets/d/shard_0000.pkl", "output/datasets/d/metadata.json"
		w := newWorld(t)
		w.newJob().write("9", shard, "old shard", index, "old index").finish()
		w.newJob(shard, index).write("", shard, "new shard", index, "new index").finish()
		w.wantFiles(map[string]string{shard: "new shard", index: "new index"})
	})
	t.Run("only text is replaced among results", func(t *testing.T) {
		w := newWorld(t)
		w.newJob().write("8", "output/a/log.txt", "one").write("9", "output/hero.png", "one").finish()
		w.newJob("output/a/log.txt", "output/hero.png").write("", "output/a/log.txt", "one two", "output/hero.png", "two").finish()
		w.wantFiles(map[string]string{"output/a/log.txt": "one two", "output/hero.png": "one", "output/hero (1).png": "two"})
	})
}

func TestOlderLeader(t *testing.T) {
	w := newWorld(t)
	w.oldLeader = true
	j := w.newJob().write("8", "input/file.txt", "text").frames("9", "output/x_00001.%03d.png", 1, "ab")
	listed := j.report("9", combined("x_00001.%03d.png", "x_00001.png"))
	j.finish()
	_, rest, _ := strings.Cut(listed, `"filename":"x_00001.%03d.png","subfolder":"`)
	folder, _, _ := strings.Cut(rest, `"`)
	w.wantNames("output/input/file.txt", "output/"+folder+"/x_00001.001.png", "output/"+folder+"/x_00001.002.png")
}

func TestUnfinishedJob(t *testing.T) {
	whole := png("a", "")
	for _, c := range []struct {
		name, failsAt string
		written, want []string
	}{
		{"a video that was cut short", "9", []string{"x_00001.png", whole, "x_00001.mp4", mp4("ab", "")}, nil},
		{"only the workflow PNG", "9", []string{"x_00001.png", whole}, nil},
		{"a truncated video of another node", "8", []string{"x_00001.png", whole, "x_00001.mp4", mp4("ab", "")[:20]}, nil},
		{"a finished video", "8", []string{"x_00001.mp4", mp4("ab", "")}, []string{"x_00001.mp4"}},
		{"the last frame cannot be checked", "9", []string{"p.1.exr", "a", "p.1_ui.json", "{}", "p.2.exr", "b", "p.3.exr", "c"}, []string{"p.1.exr", "p.1_ui.json", "p.2.exr"}},
		{"the last frame is whole", "9", []string{"x_00001.png", whole, "x_00001.001.png", whole, "x_00001.002.png", whole}, []string{"x_00001.png", "x_00001.001.png", "x_00001.002.png"}},
		{"the last frame is truncated", "9", []string{"a_00001_.png", whole, "a_00002_.png", whole[:30]}, []string{"a_00001_.png"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			j := w.newJob()
			for pair := range slices.Chunk(c.written, 2) {
				j.write("9", "output/"+pair[0], pair[1])
			}
			j.failAt(c.failsAt)
			var want []string
			for _, name := range c.want {
				want = append(want, "output/"+name)
			}
			w.wantNames(want...)
		})
	}
}

func TestCompanionsThatALaterNodeDeletesAreNotDelivered(t *testing.T) {
	w := newWorld(t)
	j := w.attempt("a", graphWith(footage, `,"10":{"class_type":"Prune","inputs":{"filenames":["9",0]}}`)).writeVideo("ab")
	output := combined("x_00001-audio.mp4", "x_00001.png")
	if _, err := j.tryReport("9", output, false); !errors.Is(err, delivery.ErrPostponed) {
		t.Fatalf("while the job runs: %v", err)
	}
	delete(j.contents, "output/x_00001.mp4")
	if _, err := j.tryReport("9", output, true); err != nil {
		t.Fatal(err)
	}
	j.finish()
	w.wantNames("output/x_00001.png", "output/x_00001-audio.mp4")
}

// Whatever names a job chooses, no file is lost or overwritten, and the leader accepts every request.
func TestAnyNamesAreDelivered(t *testing.T) {
	pieces := []string{"a", "_", ".", "1", "01", "_00001", "_00002", "_000001", "_.png", ".exr", ".txt", ".mp4", "-audio", "\\", "\n", "é", "%03d", " (1)", strings.Repeat("n", 120)}
	random := rand.New(rand.NewPCG(28, 2))
	for range 40 {
		w, want := newWorld(t), map[string]bool{}
		for range 3 {
			j := w.newJob()
			for range 25 {
				name := []string{"output/f", "output/run2/f", "input/f"}[random.IntN(3)]
				for range 1 + random.IntN(4) {
					name += pieces[random.IntN(len(pieces))]
				}
				j.write([]string{"8", "9", ""}[random.IntN(3)], name, j.prompt+name)
				want[j.prompt+name] = true
			}
			j.finish()
		}
		got := map[string]bool{}
		for _, content := range w.files() {
			got[content] = true
		}
		if !maps.Equal(got, want) {
			t.Fatalf("%d of %d files arrived", len(got), len(want))
		}
	}
}
