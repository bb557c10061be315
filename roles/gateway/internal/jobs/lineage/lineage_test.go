package lineage

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func ref(n int) cluster.Ref { return cluster.Ref(fmt.Sprintf("%064x", n)) }

func apply(t *testing.T, table *files.Table, now int, commands ...cluster.Command) {
	t.Helper()
	for _, command := range commands {
		change, _, err := table.Plan(command, int64(now))
		if err != nil {
			t.Fatal(err)
		}
		change()
	}
}

func save(t *testing.T, table *files.Table, frame int, r Record) {
	t.Helper()
	commands, err := r.Save(table, "ann", ref(frame))
	if err != nil {
		t.Fatal(err)
	}
	apply(t, table, frame, commands...)
}

func TestInputsOfOtherOutputsAreLeftOut(t *testing.T) {
	g, err := workflow.ParseGraph([]byte(`{
		"1":{"class_type":"LoadImage","inputs":{"image":"z.png"}}, "2":{"class_type":"SaveImage","inputs":{"images":["1",0]}},
		"3":{"class_type":"LoadImage","inputs":{"image":"other.png"}}, "4":{"class_type":"SaveImage","inputs":{"images":["3",0]}}}`))
	if err != nil {
		t.Fatal(err)
	}
	got := Inputs(g, []string{"2"}, map[string]string{"z.png": "1", "other.png": "2", "folder/a.png": "3"})
	if !slices.Equal(got, []Input{{Value: "z.png", Ref: "1"}, {Value: "folder/a.png", Ref: "3"}}) {
		t.Errorf("got %v", got)
	}
}

func TestSourcesFollowContentNotNames(t *testing.T) {
	table := files.New()
	apply(t, table, 1, &files.PutInput{User: "ann", Place: files.PlaceOf(files.Input, "sea.mp4"), Ref: ref(1)})
	save(t, table, 10, Record{Upload: "sea.mp4", UploadRef: ref(1), Frame: 5, Label: "sea.mp4"})
	save(t, table, 11, Record{Upload: "sea.mp4", UploadRef: ref(2), Frame: 6, Label: "sea.mp4"})
	save(t, table, 12, Record{Take: "video", Frame: 7, Label: "before it was renamed"})
	output := func(name string, n int) files.File {
		return files.File{Place: files.PlaceOf(files.Output, name), Ref: ref(n)}
	}
	index := NewIndex(table, "ann", []Take{
		{ID: "video", Label: "Take 1", Files: []files.File{output("a.mp4", 3)}},
		{ID: "sequence", Label: "Take 2", Files: []files.File{output("1.png", 4), output("2.png", 5)}},
	})
	for in, want := range map[Input]Source{
		{Value: "sea.mp4", Ref: ref(1)}:        {Kind: KindUpload, Upload: "sea.mp4", Label: "sea.mp4"},
		{Value: "sea.mp4", Ref: ref(2)}:        {Kind: KindUpload, Upload: "sea.mp4", Label: "sea.mp4", Deleted: true},
		{Value: "f.png", Ref: ref(10)}:         {Kind: KindFrame, Upload: "sea.mp4", Frame: 5, Label: "sea.mp4"},
		{Value: "f.png", Ref: ref(11)}:         {Kind: KindFrame, Upload: "sea.mp4", Frame: 6, Label: "sea.mp4", Deleted: true},
		{Value: "f.png", Ref: ref(12)}:         {Kind: KindFrame, Take: "video", Frame: 7, Label: "Take 1"},
		{Value: "a.mp4 [output]", Ref: ref(3)}: {Kind: KindTake, Take: "video", Label: "Take 1"},
		{Value: "a.mp4 [output]", Ref: ref(9)}: {Kind: KindTake, Label: "a.mp4", Deleted: true},
		{Value: "2.png [output]", Ref: ref(5)}: {Kind: KindFrame, Take: "sequence", Frame: 1, Label: "Take 2"},
	} {
		want.Value = in.Value
		if got := index.Sources([]Input{in})[0]; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestOldestRecordMakesRoom(t *testing.T) {
	table := files.New()
	for n := 1; n <= maxRecords; n++ {
		apply(t, table, n, &files.PutDoc{User: "ann", Path: recordPath(ref(n))})
	}
	save(t, table, maxRecords+1, Record{})
	if docs := table.Docs("ann", Folder); len(docs) != maxRecords || docs[0].Path != recordPath(ref(2)) {
		t.Errorf("%d records remain, from %s", len(docs), docs[0].Path)
	}
}

func TestOnlyAVideosFirstFrameIsAStartImage(t *testing.T) {
	for node, want := range map[string]bool{
		`"LTXVImgToVideoInplace","inputs":{"image":["2",0]}`:          true,
		`"WanFirstLastFrameToVideo","inputs":{"start_image":["2",0]}`: true,
		`"WanFirstLastFrameToVideo","inputs":{"end_image":["2",0]}`:   false,
		`"WanVaceToVideo","inputs":{"reference_image":["2",0]}`:       false,
		`"LTXVAddGuide","inputs":{"image":["2",0],"frame_idx":0}`:     true,
		`"LTXVAddGuide","inputs":{"image":["2",0],"frame_idx":-1}`:    false,
	} {
		g, err := workflow.ParseGraph([]byte(`{"1":{"class_type":"LoadImage","inputs":{"image":"a.png"}},
			"2":{"class_type":"ResizeImageMaskNode","inputs":{"input":["1",0]}},"3":{"class_type":` + node + `}}`))
		if err != nil {
			t.Fatal(err)
		}
		if got := Inputs(g, []string{"3"}, map[string]string{"a.png": "1"}); got[0].Start != want {
			t.Errorf("%s: got %+v", node, got)
		}
	}
}
