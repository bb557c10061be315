package wheels

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/cluster"
)

// Docs are the pages about ComfyUI's nodes, for /docs. 27 MB.
func Docs() []Wheel {
	return []Wheel{{
		Title: "node docs", Distribution: "comfyui-embedded-docs", Version: "0.5.21",
		SHA256: "4fb44b464303eaa3830c8a6556ac3ca4ccc43143c71399442be8529c8924b374",
	}}
}

// TemplateWorkflows is the part of Templates with the workflows and their index, but no media. 6 MB.
func TemplateWorkflows() Wheel { return Templates()[0] }

// Templates are ComfyUI's own templates with their pictures, for /templates: the parts that
// comfyui-workflow-templates 0.11.146 names. 720 MB, of which the workflows and the catalogue
// are 6.
func Templates() []Wheel {
	part := func(name, version, sum string) Wheel {
		return Wheel{Title: "official templates (" + name + ")", Distribution: "comfyui-workflow-templates-" + name, Version: version, SHA256: sum}
	}
	return []Wheel{
		part("json", "0.1.169", "4a61b6a680f24d96914d6c92ad05190f3324bf138f7222b5e91fd1327e20b74f"),
		part("media-image", "0.3.160", "d4a5c5541c7088f6adb1c7da41f5d7c1c14a037eda6a61cd8b4b76c251faaa93"),
		part("media-video", "0.3.101", "6270fd61c8c3931b6f0031abac7d4c90ced624de6c7918bff85b89e6c3d7493c"),
		part("media-api", "0.3.84", "c2d6a5999ac39e4f37f47ae231c92557defe5addb2cc6ab5c11410b4d5a2910a"),
		part("media-other", "0.3.229", "ce3d98fa9d84b914c335fe5c9bc903cfefbe1932b1bc3cb6baef7f371b4bd435"),
		part("media-assets-01", "0.1.48", "7733ed12867e95e6b8b39be20bcc73579c28e97e5a44086ffb977cc2c1c78c43"),
		part("media-assets-02", "0.1.36", "2ddacdd76e2adec35c0a5c3b4aa009e827bd6892b2f3e8a61d28e2a9874f08c8"),
		part("media-assets-03", "0.1.20", "2d8f5206c924343cbb10269578ddeed14893a3a368bcc806bfeea9afe48efde9"),
		part("media-assets-04", "0.1.3", "bcdaa29ef98c4154b1002b2682b76161394a9551d742b7a85112d543ee89d944"),
	}
}

// Bounds of what is served from one wheel.
const (
	maxFile  = 64 << 20 // bytes of one file, unpacked
	maxFiles = 20_000
)

// served matches a package's folder of files for browsers.
var served = regexp.MustCompile(`^[a-z0-9_]+/(docs|templates)/(.+)$`)

// Shelf serves files of wheels from the wheels themselves: there are thousands,
// and few are ever read. It is empty until Fill has worked, and safe for
// concurrent use. A nil Shelf is empty.
type Shelf struct {
	mu     sync.RWMutex
	byPath map[string]*zip.File
	err    error
}

// Fill finds or fetches the wheels and serves what they hold; of two files of
// one name the first counts. It may take minutes. A failure leaves the shelf as
// it was and is what Err then says.
func (s *Shelf) Fill(ctx context.Context, from Source, list []Wheel) error {
	byPath := map[string]*zip.File{}
	for _, w := range list {
		file, err := from.Find(ctx, w)
		if err == nil {
			err = shelve(byPath, file)
		}
		if err != nil {
			s.mu.Lock()
			s.err = err
			s.mu.Unlock()
			return err
		}
	}
	s.mu.Lock()
	s.byPath, s.err = byPath, nil
	s.mu.Unlock()
	return nil
}

// shelve notes the files of a wheel. Its file stays open: what was checked is
// what is served, whatever comes to lie under its name later.
func shelve(byPath map[string]*zip.File, file string) error {
	z, err := zip.OpenReader(file)
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "%s is incomplete or not a valid wheel (%v); download it again", file, err)
	}
	if len(z.File) > maxFiles {
		return errors.Join(cluster.Errorf(cluster.Invalid, "%s contains more than %d files", file, maxFiles), z.Close())
	}
	for _, f := range z.File {
		m := served.FindStringSubmatch(f.Name)
		if m == nil || strings.HasSuffix(f.Name, "/") || path.Clean(f.Name) != f.Name || f.UncompressedSize64 > maxFile || byPath[m[2]] != nil {
			continue
		}
		byPath[m[2]] = f
	}
	return nil
}

// Err says why the shelf is empty; nil when it is filled, or being filled.
func (s *Shelf) Err() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.err
}

// Len is the number of files.
func (s *Shelf) Len() int {
	if s == nil {
		return 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.byPath)
}

// Read returns a file's bytes; ok is false when there is none of that path.
func (s *Shelf) Read(name string) (raw []byte, ok bool, err error) {
	if s == nil {
		return nil, false, nil
	}
	s.mu.RLock()
	f := s.byPath[name]
	s.mu.RUnlock()
	if f == nil {
		return nil, false, nil
	}
	r, err := f.Open()
	if err != nil {
		return nil, true, fmt.Errorf("could not read %s: %w", f.Name, err)
	}
	raw, err = io.ReadAll(io.LimitReader(r, maxFile)) // its CRC is checked at the end
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, true, fmt.Errorf("could not read %s: %w", f.Name, err)
	}
	return raw, true, nil
}

// ContentType goes by a name's ending. It does not ask the system's table: that
// differs from machine to machine.
func ContentType(name string) string {
	switch strings.ToLower(path.Ext(name)) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js", ".mjs":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".json", ".webmanifest":
		return "application/json; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".png":
		return "image/png"
	case ".jpg", ".jpeg":
		return "image/jpeg"
	case ".webp":
		return "image/webp"
	case ".avif":
		return "image/avif"
	case ".gif":
		return "image/gif"
	case ".ico":
		return "image/x-icon"
	case ".woff2":
		return "font/woff2"
	case ".woff":
		return "font/woff"
	case ".ttf":
		return "font/ttf"
	case ".wasm":
		return "application/wasm"
	case ".mp4":
		return "video/mp4"
	case ".webm":
		return "video/webm"
	case ".txt":
		return "text/plain; charset=utf-8"
	case ".md":
		return "text/markdown; charset=utf-8"
	}
	return "application/octet-stream"
}
