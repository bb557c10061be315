// Package static names a set of in-memory files by a digest of their contents, so that browsers
// can cache them permanently.
//
// The digest is a folder ("v/DIGEST/js/app.js") and covers the whole set. Relative imports
// therefore stay inside one version, and the sources need no rewriting.
package static

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"mime"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Values of Cache-Control.
const (
	// Immutable is for an address whose digest matches the contents.
	Immutable = "private, max-age=31536000, immutable"
	// Revalidate is for an address without a digest.
	Revalidate = "no-cache"
	// NoStore is for an address with another version's digest. A page left open across an upgrade
	// still gets an answer, but these bytes are never cached under that digest.
	NoStore = "no-store"
)

// File is one file of a Set.
type File struct {
	Body []byte
	Type string // Content-Type
	ETag string // quoted
	// Gzip returns Body compressed, or nil if that would not make it smaller. It compresses once.
	Gzip func() []byte
}

// Set is a fixed collection of files. It is safe for concurrent use.
type Set struct {
	files map[string]*File
	dir   string
}

// New returns the set of the given files, keyed by slash-separated relative path.
func New(files map[string][]byte) *Set {
	s := &Set{files: make(map[string]*File, len(files))}
	var index []byte
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := NewFile(name, files[name])
		s.files[name] = f
		index = fmt.Appendf(index, "%q %s\n", name, f.ETag)
	}
	s.dir = "v/" + digest(index) + "/"
	return s
}

// Join returns a set with further files, each of which is the named files of s in order. These must exist.
func (s *Set) Join(joined map[string][]string) *Set {
	all := map[string][]byte{}
	for name, f := range s.files {
		all[name] = f.Body
	}
	for name, parts := range joined {
		for _, part := range parts {
			all[name] = append(all[name], s.files[part].Body...)
		}
	}
	return New(all)
}

// NewFile returns a file outside any set, such as a page that names a set's files.
func NewFile(name string, body []byte) *File {
	return &File{Body: body, Type: typeOf(name), ETag: `"` + digest(body) + `"`, Gzip: sync.OnceValue(func() []byte { return compress(body) })}
}

// Dir returns "v/DIGEST/", the folder to put before a file's name in a page.
func (s *Set) Dir() string { return s.dir }

var versionDir = regexp.MustCompile(`^v/[0-9a-f]{16}/`)

// Find returns the file at name, with or without a digest folder, and the Cache-Control value to
// send with it. The file is nil if there is none.
func (s *Set) Find(name string) (f *File, cacheControl string) {
	dir := versionDir.FindString(name)
	f = s.files[name[len(dir):]]
	switch {
	case f != nil && dir == "":
		return f, Revalidate
	case f != nil && dir == s.dir:
		return f, Immutable
	}
	return f, NoStore
}

// AcceptsGzip reports whether an Accept-Encoding header allows gzip.
func AcceptsGzip(header string) bool { return Accepts(header, "gzip") }

// Accepts reports whether an Accept-Encoding header names an encoding with a weight above zero.
func Accepts(header, encoding string) bool {
	for part := range strings.SplitSeq(header, ",") {
		if name, params, _ := strings.Cut(part, ";"); strings.EqualFold(strings.TrimSpace(name), encoding) {
			_, value, _ := strings.Cut(params, "=")
			weight, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			return err != nil || weight > 0
		}
	}
	return false
}

func digest(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:8])
}

func compress(body []byte) []byte {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	if _, err := z.Write(body); err != nil || z.Close() != nil || out.Len() >= len(body) {
		return nil
	}
	return out.Bytes()
}

// typeOf fixes the types that browsers are strict about, because the system's table may differ.
func typeOf(name string) string {
	switch ext := path.Ext(name); ext {
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	default:
		return mime.TypeByExtension(ext)
	}
}
