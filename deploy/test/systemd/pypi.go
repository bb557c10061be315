//go:build linux && real

package systemd

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// packageIndex serves the wheels in some folders with PyPI's simple API (PEP 503).
type packageIndex []string

func (folders packageIndex) wheels(prefix string) (paths []string) {
	for _, folder := range folders {
		entries, _ := os.ReadDir(folder) // a missing folder has no wheels
		for _, entry := range entries {
			if strings.HasPrefix(entry.Name(), prefix) {
				paths = append(paths, filepath.Join(folder, entry.Name()))
			}
		}
	}
	return paths
}

func (folders packageIndex) serveProject(w http.ResponseWriter, r *http.Request) {
	page := ""
	for _, wheel := range folders.wheels(strings.ReplaceAll(r.PathValue("project"), "-", "_") + "-") {
		content, err := os.ReadFile(wheel)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		page += fmt.Sprintf("<a href=\"https://%s/packages/%s#sha256=%x\">%[2]s</a><br>\n", wheelHost, filepath.Base(wheel), sha256.Sum256(content))
	}
	if page == "" {
		http.NotFound(w, r)
		return
	}
	_, _ = fmt.Fprintf(w, "<!DOCTYPE html>\n<html><body>\n%s</body></html>\n", page) // the client may have gone
}

func (folders packageIndex) serveWheel(w http.ResponseWriter, r *http.Request) {
	wheels := folders.wheels(path.Base(r.URL.Path))
	if len(wheels) != 1 {
		http.NotFound(w, r)
		return
	}
	http.ServeFile(w, r, wheels[0])
}
