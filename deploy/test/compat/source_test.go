//go:build compat

package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// source holds the parsed files of the shipped packages by path.
type source map[string]*ast.File

var (
	// harness matches folders that are not shipped: test helpers, benchmarks and simulations.
	harness = regexp.MustCompile(`^(agent/(chaos|liar|benchnode)|cluster/policy/sim)(/|$)|test$|/testdata(/|$)`)
	// productRoots are the top-level folders with shipped code.
	productRoots = []string{"agent", "cluster", "roles", "ui"}
)

func isShipped(file string) bool {
	if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") || harness.MatchString(path.Dir(file)) {
		return false
	}
	for _, root := range productRoots {
		if strings.HasPrefix(file, root+"/") {
			return true
		}
	}
	return false
}

func parseSource(files map[string][]byte) (source, error) {
	parsed, positions := source{}, token.NewFileSet()
	for name, content := range files {
		if !isShipped(name) {
			continue
		}
		file, err := parser.ParseFile(positions, name, content, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		parsed[name] = file
	}
	return parsed, nil
}

// currentSource is the source of the checkout.
var currentSource = sync.OnceValues(func() (source, error) {
	checkout, files := os.DirFS(repository), map[string][]byte{}
	for _, root := range productRoots {
		err := fs.WalkDir(checkout, root, func(name string, _ fs.DirEntry, err error) error {
			if err == nil && isShipped(name) {
				files[name], err = fs.ReadFile(checkout, name)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return parseSource(files)
})

// visit calls f for every syntax node of type T.
func visit[T ast.Node](s source, f func(file string, node T)) {
	for name, file := range s {
		ast.Inspect(file, func(n ast.Node) bool {
			if node, ok := n.(T); ok {
				f(name, node)
			}
			return true
		})
	}
}

// stringLiteral returns the value of a string literal, and "" for any other expression.
func stringLiteral(e ast.Expr) string {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		if text, err := strconv.Unquote(literal.Value); err == nil {
			return text
		}
	}
	return ""
}
