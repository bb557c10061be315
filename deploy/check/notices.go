package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

var noticeName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|copyright|notice|patents)([._-].*)?$`)

// thirdPartyNotices returns the licences of Go and of every module in the binaries of `make dist`.
func thirdPartyNotices(root string) (string, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}{{end}}{{end}}"
	modules := map[string]string{}
	for _, target := range [][3]string{
		{"linux", "amd64", agentSource}, {"linux", "arm64", agentSource}, {"darwin", "arm64", agentSource}, {"windows", "amd64", connectSource},
	} {
		list, err := output("env", "GOOS="+target[0], "GOARCH="+target[1], "go", "list", "-C", root, "-buildvcs=false", "-deps", "-f", format, target[2])
		if err != nil {
			return "", err
		}
		for line := range strings.Lines(list) {
			if name, dir, ok := strings.Cut(strings.TrimSpace(line), "\t"); ok {
				modules[name] = dir
			}
		}
	}
	goRoot, err := output("go", "env", "GOROOT")
	if err != nil {
		return "", err
	}
	modules["Go"] = strings.TrimSpace(goRoot)
	parts := []string{"ComfyuME's binaries include the following software, unmodified. The source code of each module\nis available with: go mod download MODULE@VERSION\n"}
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		text, err := moduleNotices(name, os.DirFS(modules[name]))
		if err != nil {
			return "", err
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ""), nil
}

// moduleNotices also searches subfolders, where modules keep the licences of the code that they bundle.
func moduleNotices(module string, files fs.FS) (string, error) {
	var parts []string
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name() == "testdata" || entry.Name() == "cmd"):
			return fs.SkipDir
		case entry.IsDir() || !noticeName.MatchString(entry.Name()) || path.Ext(name) == ".go":
			return nil
		}
		text, err := fs.ReadFile(files, name)
		parts = append(parts, fmt.Sprintf("\n======== %s: %s\n\n%s\n", module, name, text))
		return err
	})
	if err == nil && len(parts) == 0 {
		err = fmt.Errorf("%s has no licence file", module)
	}
	return strings.Join(parts, ""), err
}
