package jobs_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestReasonsAreSaid(t *testing.T) {
	for _, tt := range []struct {
		is   jobs.Reason
		want string
	}{
		{jobs.Because(jobs.WhyCancelled, "admin"), "cancelled by admin"},
		{jobs.Because(jobs.WhyInputRefused, "a: 100%3A.png", 413), `ComfyUI rejected the input file "a: 100%3A.png" (HTTP 413). It may be too large.`},
		{jobs.Because(jobs.WhyThrice, jobs.Because(jobs.WhyNoProgress, "1m30s", "mello/0")), "Failed after three attempts. Last error: no progress for 1m30s on mello/0"},
		{jobs.Because(jobs.WhySays, "mello", jobs.Because(jobs.WhyStoppedHere)), "mello says: ComfyUI stopped while running this job"},
		{jobs.Said("=cancelled:admin"), "cancelled:admin"},
		{"No such colour: 5%", "No such colour: 5%"},
		{"=made-later:x", "=made-later:x"},
		{"=cancelled", "cancelled by "}, // cut short
		{"", ""},
	} {
		if got := tt.is.Say(); got != tt.want {
			t.Errorf("%q is said as %q, want %q", tt.is, got, tt.want)
		}
	}
}

// TestReasonsAreCodes reads the product's sources: a sentence that a command carries gets
// into every node's table, where it can never be worded better.
func TestReasonsAreCodes(t *testing.T) {
	carriers := []string{"jobs.Requeue", "jobs.Cancel", "jobs.Hold", "jobs.Preempt", "jobs.Adopt", "jobs.Failure", "jobs.Job", "state.Acted"}
	read := 0
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			lit, ok := n.(*ast.CompositeLit)
			if !ok {
				return true
			}
			typ, named := lit.Type.(*ast.SelectorExpr)
			if !named || !slices.Contains(carriers, fmt.Sprint(typ.X, ".", typ.Sel.Name)) {
				return true
			}
			for _, e := range lit.Elts {
				kv, ok := e.(*ast.KeyValueExpr)
				if !ok {
					continue
				}
				if key, ok := kv.Key.(*ast.Ident); !ok || !slices.Contains([]string{"Reason", "Message", "What"}, key.Name) {
					continue
				}
				read++
				ast.Inspect(kv.Value, func(n ast.Node) bool {
					if words, ok := n.(*ast.BasicLit); ok && strings.Contains(words.Value, " ") {
						t.Errorf("%s: %s.%s says %s: use a code, as jobs.Because does, and word it beside the codes", path, typ.X, typ.Sel.Name, words.Value)
					}
					return true
				})
			}
			return true
		})
		return nil
	}
	for _, top := range []string{"agent", "cluster", "roles", "ui"} { // Listing the root would defeat Go's test cache.
		if err := filepath.WalkDir(filepath.Join("../..", top), check); err != nil {
			t.Fatal(err)
		}
	}
	if read < 10 {
		t.Fatalf("%d reasons were found", read)
	}
}
