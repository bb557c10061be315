package files_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// TestDocumentsFit: as many as the bounds say, no more, and always fewer.
func TestDocumentsFit(t *testing.T) {
	table := files.New()
	put := func(c *files.PutDoc) {
		t.Helper()
		change, _, err := table.Plan(c, 1)
		if err != nil {
			t.Fatal(err)
		}
		change()
	}
	ref := cluster.Ref(strings.Repeat("ab", 32))
	put(&files.PutDoc{User: "ann", Path: "large", Ref: ref, Size: files.MaxDocsBytes - 10})
	for size, want := range map[int64]cluster.Code{10: "", 11: cluster.Quota} {
		if got := cluster.CodeOf(table.Fits(&files.PutDoc{User: "ann", Path: "more", Size: size})); got != want {
			t.Errorf("%d bytes more where there is room for 10: %q", size, got)
		}
	}
	if err := table.Fits(&files.PutDoc{User: "ann", Path: "more", Size: 2010}); err == nil || !strings.Contains(err.Error(), "2 kB over the limit of 1.0 GB") {
		t.Errorf("the refusal does not say how much is too much: %v", err)
	}
	if err := table.Fits(&files.PutDoc{User: "ann", Path: "large", Size: files.MaxDocsBytes - 11}); err != nil {
		t.Errorf("in the place of a larger one: %v", err)
	}
	for i := range files.MaxDocs {
		put(&files.PutDoc{User: "bob", Path: fmt.Sprint(i)})
	}
	if err := table.Fits(&files.PutDoc{User: "bob", Path: "more"}); cluster.CodeOf(err) != cluster.Quota {
		t.Errorf("one document more: %v", err)
	}
	if err := table.Fits(&files.PutDoc{User: "bob", Path: "7"}); err != nil {
		t.Errorf("one that is there: %v", err)
	}
}

// TestRowsHoldFewBytes: from some amount on the documents of one person are blobs,
// small as each of them is.
func TestRowsHoldFewBytes(t *testing.T) {
	table := files.New()
	inline := 0
	for i := range 100 {
		c := &files.PutDoc{User: "ann", Path: fmt.Sprint(i), Size: files.MaxInline}
		if !table.Inline(c) {
			break
		}
		c.Data = make([]byte, c.Size)
		change, _, err := table.Plan(c, 1)
		if err != nil {
			t.Fatal(err)
		}
		change()
		inline++
	}
	if inline != files.MaxDocsInline/files.MaxInline {
		t.Errorf("%d documents of %d bytes stand in rows", inline, files.MaxInline)
	}
	if table.Inline(&files.PutDoc{User: "bob", Size: files.MaxInline + 1}) || !table.Inline(&files.PutDoc{User: "bob", Size: files.MaxInline}) {
		t.Error("another one's first document")
	}
}

// TestUploadsFit: rows of files cost memory also when the files are empty.
func TestUploadsFit(t *testing.T) {
	table := files.New()
	put := func(i int) *files.PutInput {
		return &files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: fmt.Sprint(i)}, Ref: cluster.Ref(strings.Repeat("ab", 32)), Overwrite: true}
	}
	for i := range files.MaxUploads {
		change, _, err := table.Plan(put(i), 1)
		if err != nil {
			t.Fatal(err)
		}
		change()
	}
	if err := table.Fits(put(files.MaxUploads)); cluster.CodeOf(err) != cluster.Quota {
		t.Errorf("one more: %v", err)
	}
	if err := table.Fits(put(7)); err != nil {
		t.Errorf("in the place of another: %v", err)
	}
}
