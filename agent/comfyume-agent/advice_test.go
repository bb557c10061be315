package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

// stringLiterals returns the strings in a package's source files, without its tests.
func stringLiterals(t *testing.T, dir string) (out []string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				text, err := strconv.Unquote(literal.Value)
				if err != nil {
					t.Fatal(err)
				}
				out = append(out, text)
			}
		}
	}
	return out
}

func TestCommandsInAdviceParse(t *testing.T) {
	race.SkipSlow(t)
	shared, checked := testParser(t), 0
	fill := strings.NewReplacer("sudo %s ", "sudo comfyume-agent ", "queue resume %s", "queue resume all", "%s", "VALUE")
	for _, dir := range []string{"../../cluster/cure", "../../cluster/condition"} {
		for _, text := range stringLiterals(t, dir) {
			for _, span := range codeSpan.FindAllStringSubmatch(text, -1) {
				for _, args := range commandLines(fill.Replace(span[1])) {
					checked++
					if err := checkCommandLine(t, shared, args, true); err != nil {
						t.Errorf("%s: %v", span[1], err)
					}
				}
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d commands were found", checked)
	}
}
