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

const noticesPreamble = `ComfyuME's binaries include the Go modules below, unmodified. Each is available with:
go mod download MODULE@VERSION

The module github.com/gen2brain/heic@v0.4.5 contains two libraries under the GNU Lesser General
Public License, version 3, as compiled WebAssembly (lib/heif.wasm.gz). Their source is not in the
module, but at these Git tags:

    https://github.com/strukturag/libheif v1.18.2
    https://github.com/strukturag/libde265 v1.0.15

Both libraries are modified. The module's lib/Makefile clones those tags, applies its changes with
sed, and links them with lib/heif.c. It needs CMake, and the WASI SDK in /opt/wasi-sdk, whose version
it does not record.

To use your own build of the libraries, copy the module to DIR, and run this in DIR/lib:
    make && gzip -f heif.wasm
Then run this in ComfyuME's source:
    go mod edit -replace github.com/gen2brain/heic=DIR && make
`

// thirdPartyNotices returns the licences of Go and of every module in the binaries of `make dist`.
func thirdPartyNotices(root string) (string, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}{{end}}{{end}}"
	modules := map[string]string{}
	for _, target := range [][3]string{
		{"linux", "amd64", agentSource}, {"linux", "arm64", agentSource}, {"darwin", "arm64", agentSource}, {"windows", "amd64", connectSource},
	} {
		list, err := output("env", "CGO_ENABLED=0", "GOOS="+target[0], "GOARCH="+target[1],
			"go", "list", "-C", root, "-tags=nodynamic", "-buildvcs=false", "-deps", "-f", format, target[2])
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
	parts := []string{noticesPreamble}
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
