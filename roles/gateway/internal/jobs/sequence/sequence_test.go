package sequence_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sequence"
)

// saved returns count files from node 9 of a job, numbered by the table from first on.
func saved(job, pattern string, count int, first int64) (out []sequence.Result) {
	for i := range count {
		out = append(out, sequence.Result{
			File: files.File{Place: files.PlaceOf(files.Output, fmt.Sprintf(pattern, i+1)), Prompt: job, Item: fmt.Sprint("9/images/", i)},
			Row:  takes.Take{History: "history", Shot: "shot", Number: first + int64(i)},
		})
	}
	return out
}

// grouper reads a graph in which node 9 saves node 1 of the given nodes; "" cannot be read.
func grouper(nodes string) *sequence.Grouper {
	return sequence.NewGrouper(history(nodes), nil)
}

func history(nodes string) func(context.Context, cluster.Ref) (comfy.HistoryEntry, error) {
	return func(context.Context, cluster.Ref) (comfy.HistoryEntry, error) {
		if nodes == "" {
			return comfy.HistoryEntry{}, errors.New("offline")
		}
		graph := `{"9":{"class_type":"SaveImage","inputs":{"images":["1",0]}},` + nodes + `}`
		return comfy.HistoryEntry{Prompt: comfy.QueueItem{Prompt: []byte(graph)}, Outputs: rawjson.Object{{Key: "9", Value: []byte(`{}`)}}}, nil
	}
}

func TestRestoredLatentsAreNotTakes(t *testing.T) {
	var restored []sequence.Result
	for _, path := range []string{"video/clip_00001_.mp4", "video/draft_video_00001_.latent", "video/draft_audio_00001_ (restored).latent", "own_00001_.latent"} {
		restored = append(restored, sequence.Result{File: files.File{Place: files.PlaceOf(files.Output, path)}})
	}
	var names []string
	for _, take := range grouper("").Group(t.Context(), "ana", restored) {
		names = append(names, take.Results[0].File.Place.Name)
	}
	if slices.Sort(names); !slices.Equal(names, []string{"clip_00001_.mp4", "own_00001_.latent"}) {
		t.Errorf("the takes are %q", names)
	}
}

func TestWhatCountsAsASequence(t *testing.T) {
	const (
		sampler = `"1":{"class_type":"KSampler","inputs":{"latent_image":["2",0],"model":["3",0]}},`
		stills  = sampler + `"2":{"class_type":"EmptyFlux2LatentImage","inputs":{"width":64,"batch_size":4}}`
		plain   = `"1":{"class_type":"EmptyImage","inputs":{"width":64,"batch_size":4}}`
		png     = "a_%05d_.png"
	)
	for _, c := range []struct {
		name, nodes, pattern string
		files, takes         int
	}{
		{"four alternatives", stills, png, 4, 4},
		{"many alternatives", stills, png, 32, 32},
		{"alternatives as EXR", stills, "a_%05d.exr", 4, 4},
		{"a video model", sampler + `"2":{"class_type":"EmptyLTXVLatentVideo","inputs":{"length":5,"batch_size":1}}`, png, 5, 1},
		{"a video model, linked length", sampler + `"2":{"class_type":"Cosmos","inputs":{"length":["4",0],"width":64}},"4":{"class_type":"PrimitiveInt","inputs":{"value":5}}`, png, 5, 1},
		{"stills from a video model", sampler + `"2":{"class_type":"EmptyHunyuanLatentVideo","inputs":{"length":1,"batch_size":12}}`, png, 12, 12},
		{"a still that is animated", sampler + `"2":{"class_type":"WanImageToVideo","inputs":{"length":5,"start_image":["4",0]}},"4":{"class_type":"EmptyLatentImage","inputs":{"batch_size":1}}`, png, 5, 1},
		{"AnimateDiff", stills + `,"3":{"class_type":"ADE_AnimateDiffLoaderGen1","inputs":{}}`, png, 4, 1},
		{"footage", `"1":{"class_type":"GetVideoComponents","inputs":{}}`, png, 3, 1},
		{"variations of one frame of footage", stills + `,"3":{"class_type":"ImageFromBatch","inputs":{"length":1,"image":["4",0]}},"4":{"class_type":"LoadVideo","inputs":{}}`, png, 4, 4},
		{"video elsewhere in the graph", stills + `,"7":{"class_type":"LoadVideo","inputs":{}}`, png, 4, 4},
		{"a cycle", `"1":{"class_type":"Loop","inputs":{"in":["9",0]}}`, png, 4, 4},
		{"eight of unknown origin", plain, png, 8, 8},
		{"nine of unknown origin", plain, png, 9, 1},
		{"EXR of unknown origin", plain, "a.%04d.exr", 2, 1},
		{"no history", "", png, 121, 1},
		{"videos", plain, "a_%05d_.mp4", 20, 20},
		{"different stems", plain, "a_%d_00001_.png", 20, 20},
		{"one frame number", plain, "a1 (%d).png", 20, 20},
	} {
		if got := grouper(c.nodes).Group(t.Context(), "ann", saved("job", c.pattern, c.files, 1)); len(got) != c.takes {
			t.Errorf("%s: %d files are %d takes, want %d", c.name, c.files, len(got), c.takes)
		}
	}
}

func TestNumbersCountTakesInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(25, 5))
	for range 100 {
		var results []sequence.Result
		want := map[string]int64{}
		next := int64(1)
		for take := range int64(12) {
			job, count := fmt.Sprint("job", take), []int{1, 9, 121}[random.IntN(3)]
			made := saved(job, "a_%05d_.png", count, next)
			next += int64(count)
			switch fate := random.IntN(4); {
			case fate == 0 && count == 1: // deleted
				continue
			case fate == 1:
				for i := range made {
					made[i].Removed = true
				}
			default:
				want[job] = take + 1
			}
			results = append(results, made...)
		}
		random.Shuffle(len(results), func(i, j int) { results[i], results[j] = results[j], results[i] })
		got := grouper("").Group(t.Context(), "ann", results)
		if len(got) != len(want) {
			t.Fatalf("got %d takes, want %d", len(got), len(want))
		}
		for _, take := range got {
			inOrder := slices.IsSortedFunc(take.Results, func(a, b sequence.Result) int { return int(a.Row.Number - b.Row.Number) })
			if job := take.Results[0].File.Prompt; take.Number != want[job] || !inOrder {
				t.Fatalf("%s is take %d, want %d; frames in order: %t", job, take.Number, want[job], inOrder)
			}
		}
	}
}

func TestParseFrame(t *testing.T) {
	for name, want := range map[string]string{
		"sh010_00007_.png": "sh010_00007.png", "plate.1001 (2).EXR": "plate.1001.EXR", "0001.dpx": "0001.dpx", "plate.png": "", "a_00001_.gif": "",
	} {
		if frame, _ := sequence.ParseFrame(name); frame.Name() != want {
			t.Errorf("%q is the frame %q, want %q", name, frame.Name(), want)
		}
	}
}

// batches returns the results of jobs that saved the given numbers of images, the oldest job first.
func batches(sizes ...int) (out []sequence.Result) {
	for i, size := range sizes {
		job := fmt.Sprint("job", i)
		for _, r := range saved(job, job+"_%05d_.png", size, int64(len(out)+1)) {
			r.File.Created, r.Row.History = int64(i), cluster.Ref(job)
			out = append(out, r)
		}
	}
	return out
}

func TestFirstListAfterARestartDoesNotReadEveryHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := history(`"1":{"class_type":"EmptyLatentImage","inputs":{"batch_size":2}}`)
		var order []cluster.Ref
		g := sequence.NewGrouper(func(ctx context.Context, ref cluster.Ref) (comfy.HistoryEntry, error) {
			time.Sleep(5 * time.Millisecond) // on synctest's clock
			order = append(order, ref)
			return read(ctx, ref)
		}, nil)
		// The oldest batch would count as one sequence without its history.
		results := batches(append([]int{16}, slices.Repeat([]int{2}, 992)...)...)

		got, pending := g.GroupQuickly(t.Context(), "ann", results)
		if len(got) != 2000 || !pending || len(order) > 50 || order[0] != "job992" {
			t.Fatalf("%d takes, pending %t, after %d reads beginning with %s", len(got), pending, len(order), order[0])
		}
		for calls := 0; pending && calls < 100; calls++ {
			got, pending = g.GroupQuickly(t.Context(), "ann", results)
		}
		if len(got) != 2000 || pending || len(order) != 993 {
			t.Errorf("in the end %d takes, pending %t, after %d reads", len(got), pending, len(order))
		}
	})
}

func TestOfflineHistoryDelaysOnlyOneList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read, online, reads := history(`"1":{"class_type":"GetVideoComponents","inputs":{}}`), false, 0
		g := sequence.NewGrouper(func(ctx context.Context, ref cluster.Ref) (comfy.HistoryEntry, error) {
			reads++
			if !online {
				<-ctx.Done()
				return comfy.HistoryEntry{}, ctx.Err()
			}
			return read(ctx, ref)
		}, nil)
		for range 3 {
			if got, pending := g.GroupQuickly(t.Context(), "ann", batches(4)); len(got) != 4 || pending || reads != 1 {
				t.Fatalf("%d takes, pending %t, after %d reads", len(got), pending, reads)
			}
		}
		online = true
		if got := g.Group(t.Context(), "ann", batches(4)); len(got) != 1 {
			t.Errorf("an export has %d takes once the history is back, want one sequence", len(got))
		}
	})
}
