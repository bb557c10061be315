// Lint is what `make lint` looks at the product with: the checks of go vet, staticcheck,
// errorlint, ineffassign, sloglint, revive and errcheck in one binary that `go vet -vettool` calls for
// each package. Go's build cache keeps what it found, so only what changed is looked at again.
// The module is apart because the product needs none of this.
package main

import (
	"encoding/json"
	"fmt"
	"go/token"
	"os"
	"strings"

	"github.com/gordonklaus/ineffassign/pkg/ineffassign"
	"github.com/mgechev/revive/lint"
	"github.com/mgechev/revive/rule"
	"github.com/polyfloyd/go-errorlint/errorlint"
	"go-simpler.org/sloglint"
	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/passes/ctrlflow"
	"golang.org/x/tools/go/analysis/passes/printf"
	"golang.org/x/tools/go/analysis/suite/vet"
	"golang.org/x/tools/go/analysis/unitchecker"
	"honnef.co/go/tools/analysis/facts/deprecated"
	checks "honnef.co/go/tools/analysis/lint"
	"honnef.co/go/tools/simple"
	"honnef.co/go/tools/staticcheck"
	"honnef.co/go/tools/stylecheck"
	"honnef.co/go/tools/unused"
)

const module = "github.com/ahelme/comfyume"

func main() {
	if ofOthers(os.Args[len(os.Args)-1]) {
		unitchecker.Main(ctrlflow.Analyzer, printf.Analyzer, deprecated.Analyzer)
	}
	wrapping := errorlint.NewAnalyzer()
	if err := wrapping.Flags.Set("errorf", "true"); err != nil {
		panic(err)
	}
	logging := sloglint.New(&sloglint.Options{NoMixedArguments: true, KeyNamingCase: "snake"})
	all := append(vet.Suite, wrapping, logging, ineffassign.Analyzer, revive, unusedCode, uncheckedErrors)
	for _, of := range [][]*checks.Analyzer{staticcheck.Analyzers, simple.Analyzers, stylecheck.Analyzers} {
		for _, a := range of {
			if a.Analyzer.Name == "SA1019" {
				all = append(all, allowReleasedInTests(*a.Analyzer))
			} else if !a.Doc.NonDefault {
				all = append(all, a.Analyzer)
			}
		}
	}
	unitchecker.Main(all...)
}

// allowReleasedInTests lets tests call our superseded constructors, which must keep working.
func allowReleasedInTests(deprecations analysis.Analyzer) *analysis.Analyzer {
	run := deprecations.Run
	deprecations.Run = func(pass *analysis.Pass) (any, error) {
		filtered := *pass
		filtered.Report = func(d analysis.Diagnostic) {
			if !strings.HasSuffix(pass.Fset.Position(d.Pos).Filename, "_test.go") || !strings.Contains(d.Message, "The agent uses") {
				pass.Report(d)
			}
		}
		return run(&filtered)
	}
	return &deprecations
}

// ofOthers tells whether the package that the file describes is a dependency: of those only
// facts are asked for that ours need (does it return, does it print, is it deprecated).
func ofOthers(config string) bool {
	raw, err := os.ReadFile(config)
	var unit struct {
		VetxOnly   bool
		ModulePath string
	}
	return err == nil && json.Unmarshal(raw, &unit) == nil && unit.VetxOnly && unit.ModulePath != module
}

// unusedCode reports what staticcheck's U1000 only returns.
var unusedCode = &analysis.Analyzer{
	Name:     "unused",
	Doc:      "reports code that nothing uses",
	Requires: []*analysis.Analyzer{unused.Analyzer.Analyzer},
	Run: func(pass *analysis.Pass) (any, error) {
		for _, o := range pass.ResultOf[unused.Analyzer.Analyzer].(unused.Result).Unused {
			report(pass, o.Position, fmt.Sprintf("%s %s is unused", o.Kind, o.Name))
		}
		return nil, nil
	},
}

// revive runs the rules of revive that nothing else here has.
var revive = &analysis.Analyzer{
	Name: "revive",
	Doc:  "comments on what is exported, the order of parameters, unused ones",
	Run: func(pass *analysis.Pass) (any, error) {
		var files []string
		for _, f := range pass.Files {
			files = append(files, pass.Fset.File(f.Package).Name())
		}
		rules := []lint.Rule{
			&rule.ContextAsArgumentRule{}, &rule.ErrorReturnRule{}, &rule.ExportedRule{}, &rule.PackageCommentsRule{},
			&rule.ReceiverNamingRule{}, &rule.UnusedParamRule{},
		}
		for _, r := range rules {
			if c, ok := r.(lint.ConfigurableRule); ok {
				if err := c.Configure(nil); err != nil {
					return nil, err
				}
			}
		}
		linter := lint.New(os.ReadFile, 0)
		failures, err := linter.Lint([][]string{files}, rules, lint.Config{})
		if err != nil {
			return nil, err
		}
		for f := range failures {
			if f.Confidence >= 0.8 {
				report(pass, f.Position.Start, f.Failure)
			}
		}
		return nil, nil
	},
}

func report(pass *analysis.Pass, at token.Position, message string) {
	for _, f := range pass.Files {
		if file := pass.Fset.File(f.Package); file.Name() == at.Filename {
			pass.Reportf(file.Pos(at.Offset), "%s", message)
		}
	}
}
