package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
)

// s3 runs the tests that the core and rest stages skip because they need an S3 server.
func s3(j *job) error {
	packages, err := unitPackages()
	if err != nil {
		return err
	}
	tests, err := findS3Tests(".")
	if err != nil {
		return err
	}
	packages = slices.DeleteFunc(packages, func(name string) bool { return tests[name] == nil })
	var names []string
	for _, name := range packages {
		names = append(names, tests[name]...)
	}
	// Those stages have run the "folder" subtests, which need no server.
	if err := unitTests(j, packages, "-run", "^("+strings.Join(names, "|")+")$", "-skip", "./^folder$"); err != nil {
		return err
	}
	return j.report.requireTestsRan()
}

// findS3Tests returns, by package, the tests that call s3test.Start directly or through helpers in test files.
func findS3Tests(root string) (map[string][]string, error) {
	users := map[string]map[string][]string{} // by package, then by the name that is used
	var parseErrors error
	err := walkSources(root, "_test.go", func(name string, text []byte) {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		parseErrors = errors.Join(parseErrors, err)
		pkg := module + path.Dir(name)
		if users[pkg] == nil {
			users[pkg] = map[string][]string{}
		}
		addUsers(users[pkg], file)
	})
	tests := map[string][]string{}
	for pkg, usersOf := range users {
		reached := map[string]bool{}
		for queue := usersOf["s3test.Start"]; len(queue) > 0; queue = queue[1:] {
			if name := queue[0]; !reached[name] {
				reached[name] = true
				queue = append(queue, usersOf[name]...)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(reached)) {
			if strings.HasPrefix(name, "Test") {
				tests[pkg] = append(tests[pkg], name)
			}
		}
	}
	return tests, errors.Join(err, parseErrors)
}

// addUsers records each function of a file under every name that it mentions.
func addUsers(users map[string][]string, file *ast.File) {
	for _, declaration := range file.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}
		ast.Inspect(function, func(node ast.Node) bool {
			switch node.(type) {
			case *ast.Ident, *ast.SelectorExpr:
				name := types.ExprString(node.(ast.Expr))
				users[name] = append(users[name], function.Name.Name)
			}
			return true
		})
	}
}
