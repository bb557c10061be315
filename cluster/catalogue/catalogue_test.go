package catalogue_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

var (
	lora    = catalogue.ID{Folder: "loras", Name: "film.safetensors"}
	digestA = cluster.Ref(strings.Repeat("a", 64))
	digestB = cluster.Ref(strings.Repeat("b", 64))
)

func apply(t *testing.T, table *catalogue.Table, command cluster.Command, want cluster.Code) {
	t.Helper()
	mutate, err := table.Plan(command)
	if cluster.CodeOf(err) != want {
		t.Fatalf("%+v: got %v, want code %q", command, err, want)
	}
	if err == nil {
		mutate()
	}
}

func TestValidNamesStayInTheirFolderAndRoundTrip(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), []string{"a", "b", "é", " ", "/", "/", ".", "..", `\`, "\x00", "\xff"}
	valid := 0
	for range 5000 {
		id := catalogue.ID{Folder: "loras", Name: ".gguf"}
		for range random.IntN(6) {
			id.Name = parts[random.IntN(len(parts))] + id.Name
		}
		parsed, ok := catalogue.ParseQualified(id.Qualified())
		if !ok {
			continue
		}
		valid++
		if parsed != id || !filepath.IsLocal(id.Name) || filepath.Clean(id.Name) != id.Name || strings.ContainsAny(id.Name, "\\\x00") || !utf8.ValidString(id.Name) {
			t.Fatalf("%q was accepted as %q", id, parsed)
		}
	}
	if valid < 100 {
		t.Errorf("only %d names were accepted", valid)
	}
}

func TestPutNeedsTheCurrentVersionAndLeavesSnapshotsAlone(t *testing.T) {
	table := &catalogue.Table{}
	apply(t, table, &catalogue.Put{Model: catalogue.Model{ID: lora, Link: "first"}}, "")
	before := catalogue.Restore(table.Snapshot())
	apply(t, table, &catalogue.Put{Model: catalogue.Model{ID: lora, Link: "stale"}}, cluster.Conflict)
	apply(t, table, &catalogue.Put{Model: catalogue.Model{ID: lora, Link: "second", Version: 1}}, "")
	if was, now := before.Model(lora).Link, table.Model(lora).Link; was != "first" || now != "second" {
		t.Errorf("the snapshot has %q and the table %q", was, now)
	}
}

func TestRequestLimitIsPerParticipant(t *testing.T) {
	table := &catalogue.Table{}
	for i := range catalogue.MaxOfOne {
		apply(t, table, &catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: fmt.Sprint(i, ".gguf")}, AskedBy: "ann"}}, "")
	}
	apply(t, table, &catalogue.Put{Model: catalogue.Model{ID: lora, AskedBy: "ann"}}, cluster.Quota)
	apply(t, table, &catalogue.Put{Model: catalogue.Model{ID: lora, AskedBy: "bob"}}, "")
}

func TestLoadedDescribesTheFileThatJobsUse(t *testing.T) {
	row := catalogue.Model{ID: lora, Facts: catalogue.Facts{Size: 10, SHA256: digestA}, Link: "link"}
	expected, other := catalogue.Copy{ID: lora, Size: 10, SHA256: digestA}, catalogue.Copy{ID: lora, Size: 20, SHA256: digestB}
	corrupt, private := other, other
	corrupt.Trouble, private.Owner = catalogue.Rotten, "bob"
	for name, tt := range map[string]struct {
		copies []catalogue.Copy
		digest cluster.Ref
		link   string
	}{
		"no copy":                    {nil, digestA, "link"},
		"equal copies":               {[]catalogue.Copy{expected, expected}, digestA, "link"},
		"another file of that name":  {[]catalogue.Copy{other}, digestB, ""},
		"machines disagree":          {[]catalogue.Copy{expected, other}, "", ""},
		"a corrupt copy":             {[]catalogue.Copy{corrupt, expected}, digestA, "link"},
		"another participant's file": {[]catalogue.Copy{private}, digestA, "link"},
	} {
		snapshot := catalogue.Snapshot{Models: []catalogue.Model{row}}
		for i := range tt.copies {
			snapshot.Holdings = append(snapshot.Holdings, catalogue.Holding{Node: cluster.NodeID(fmt.Sprint(i)), Copies: tt.copies[i : i+1]})
		}
		if got := catalogue.Restore(snapshot).Loaded("ann", lora.Name); got.SHA256 != tt.digest || got.Link != tt.link {
			t.Errorf("%s: got %q from %q, want %q from %q", name, got.SHA256, got.Link, tt.digest, tt.link)
		}
	}
}
