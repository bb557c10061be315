package main

import (
	_ "embed"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kisielk/errcheck/errcheck"
	"golang.org/x/tools/go/analysis"
)

// exempt lists the files that are older than the checks for new code, one path a line.
//
//go:embed exempt.txt
var exempt string

// uncheckedErrors runs errcheck and reports its findings in files that are not exempt.
var uncheckedErrors = &analysis.Analyzer{
	Name: "errcheck",
	Doc:  "reports unchecked errors in new files",
	Run: func(pass *analysis.Pass) (any, error) {
		files := strings.Fields(exempt)
		filtered := *pass
		filtered.Report = func(d analysis.Diagnostic) {
			if !slices.Contains(files, repositoryPath(pass.Pkg.Path(), pass.Fset.Position(d.Pos).Filename)) {
				pass.Report(d)
			}
		}
		_, err := errcheck.Analyzer.Run(&filtered)
		return nil, err
	},
}

// repositoryPath returns the path of a package's file from the repository's root.
func repositoryPath(importPath, file string) string {
	dir := strings.TrimSuffix(strings.TrimPrefix(importPath, module+"/"), "_test")
	return path.Join(dir, filepath.Base(file))
}
