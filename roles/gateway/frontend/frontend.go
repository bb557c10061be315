// Package frontend brings the stock ComfyUI frontend: the pinned wheel of the
// wanted version, checked by its sha256, unpacked once and served from the
// state folder with precompressed twins. It promises that no byte is served
// that the digest did not vouch for. It refuses to patch anything.
//
//	frontend.go  the version wanted: found, checked, served
//	versions.go  the tested versions, and those on this machine
//	unpack.go    its wheel, unpacked and compressed
package frontend

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// Config of Load.
type Config struct {
	Version string   // "" = the tested version that Wheel or SHA256 names, or else DefaultVersion
	Wheel   string   // a local wheel file; "" = look for it
	SHA256  string   // the wheel's digest; "" = the known one of this version, or what it was when first used here
	Dir     string   // folder of ours, where wheels are kept and unpacked
	Search  []string // more folders that may hold the wheel
	Index   string   // package index (simple API); "" = only the machine's pip knows one
	// WithoutPip is the index to use if Index is "" and the machine has no pip.
	WithoutPip string
	Logger     *slog.Logger
}

// Files are the frontend's static files.
type Files struct {
	builds atomic.Pointer[[]*build] // the one being served, then those served before it
}

// build is one unpacked version.
type build struct {
	version string
	root    string
	byPath  map[string]*Asset
	js      []string

	mu       sync.Mutex
	checked  time.Time
	checkErr error
}

// Asset is one file. The compressed twins are "" when there are none.
type Asset struct {
	Path, Gzip, Brotli         string // on disk
	Size, GzipSize, BrotliSize int64
	ContentType, ETag          string
	Immutable                  bool // its name holds a hash of its content
	ModTime                    time.Time
	sums                       [3]string // sha256 of the file and of its twins
}

var versionForm = regexp.MustCompile(`^[0-9]+(\.[0-9A-Za-z]+)*$`)

// Load returns the files of the wanted version, fetching and unpacking the
// wheel first if need be. Its errors are one sentence with the cure.
func Load(ctx context.Context, cfg Config) (*Files, error) {
	if cfg.Version == "" {
		cfg.Version = cfg.impliedVersion()
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	cfg.Logger = cfg.Logger.With("component", "frontend")
	if !versionForm.MatchString(cfg.Version) {
		return nil, cluster.Errorf(cluster.Invalid, "%q is not a valid frontend version (example: %s)", cfg.Version, DefaultVersion)
	}
	pin := strings.ToLower(cfg.SHA256)
	if pin == "" {
		pin = cmp.Or(pins()[cfg.Version], cfg.firstUse())
	}
	if pin == "" {
		return cfg.first(ctx)
	}
	if !cluster.Ref(pin).Valid() {
		return nil, cluster.Errorf(cluster.Invalid, "--frontend-sha256 must have 64 hexadecimal digits")
	}
	return cfg.load(ctx, pin)
}

// pinFile keeps the digest that a version had when it was first used here.
func (cfg Config) pinFile() string { return filepath.Join(cfg.Dir, "pins", cfg.Version) }

func (cfg Config) firstUse() string {
	raw, err := os.ReadFile(cfg.pinFile())
	if pin := strings.TrimSpace(string(raw)); err == nil && cluster.Ref(pin).Valid() {
		return pin
	}
	return ""
}

// first takes a version that was not tried with this agent, as the package index
// vouches for it, and holds it to that digest from then on.
func (cfg Config) first(ctx context.Context) (*Files, error) {
	wheel, err := cfg.find(ctx, "")
	if err != nil {
		failure := cluster.Errorf(cluster.CodeOf(err), "%s. Versions tested with this agent: %s", cluster.MessageOf(err), strings.Join(knownVersions(), ", "))
		if wheels.IsNotListed(err) {
			return nil, wheels.NotListed(failure)
		}
		return nil, failure
	}
	pin, err := wheels.Sum(wheel)
	if err != nil {
		return nil, fmt.Errorf("could not read the frontend wheel: %w", err)
	}
	f, err := cfg.load(ctx, pin)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(cfg.pinFile()), 0o700); err != nil {
		return nil, fmt.Errorf("could not save the frontend checksum: %w", err)
	}
	if err := os.WriteFile(cfg.pinFile(), []byte(pin+"\n"), 0o600); err != nil {
		return nil, fmt.Errorf("could not save the frontend checksum: %w", err)
	}
	cfg.Logger.Warn("this frontend version has not been tested with this agent; pinning it to this wheel's checksum", "version", cfg.Version, "sha256", pin)
	return f, nil
}

// find returns the wheel, fetched if need be; pin "" takes what the index vouches for.
func (cfg Config) find(ctx context.Context, pin string) (string, error) {
	if cfg.Wheel != "" {
		return cfg.Wheel, wheels.Check(cfg.Wheel, pin)
	}
	from := wheels.Source{Dir: filepath.Join(cfg.Dir, "wheels"), Search: cfg.Search, Index: cfg.Index, WithoutPip: cfg.WithoutPip, Logger: cfg.Logger}
	return from.Find(ctx, cfg.wheel(pin))
}

func (cfg Config) wheel(pin string) wheels.Wheel {
	return wheels.Wheel{Title: "ComfyUI frontend", Distribution: "comfyui-frontend-package", Version: cfg.Version, SHA256: pin}
}

// load opens the unpacked wheel of this digest, or unpacks it.
func (cfg Config) load(ctx context.Context, pin string) (*Files, error) {
	tree := filepath.Join(cfg.Dir, cfg.Version+"-"+pin[:12])
	if f, err := open(tree, cfg.Version, pin); err == nil {
		return f, nil
	} else if _, missing := os.Stat(tree); missing == nil {
		cfg.Logger.Warn("the unpacked frontend is incomplete or corrupt; unpacking it again", "err", err)
	}
	if err := sweep(cfg.Dir); err != nil {
		return nil, fmt.Errorf("could not clean up after an interrupted start: %w", err)
	}
	wheel, err := cfg.find(ctx, pin)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	if err := unpack(wheel, tree, pin); err != nil {
		return nil, fmt.Errorf("could not unpack the frontend: %w", err)
	}
	cfg.Logger.Info("frontend unpacked", "version", cfg.Version, "took", time.Since(begin).Round(time.Millisecond))
	return open(tree, cfg.Version, pin)
}

// sweep removes temporary folders and downloads of starts that were killed:
// each holds up to 100 MB. Young ones may belong to a start that is running.
func sweep(dir string) error {
	for _, form := range []string{"unpack-*", "wheels/pip-*", "wheels/wheel-*"} {
		left, err := filepath.Glob(filepath.Join(dir, filepath.FromSlash(form)))
		if err != nil {
			return err
		}
		for _, path := range left {
			if info, err := os.Stat(path); err != nil || time.Since(info.ModTime()) < time.Hour {
				continue
			}
			if err := os.RemoveAll(path); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *Files) current() *build { return (*f.builds.Load())[0] }

// maxBuilds bounds the versions whose files stay available after a switch.
const maxBuilds = 4

// Switch serves next's version from now on. Open pages can still load the chunks of their own
// version, whose names contain a hash. Calls must not overlap.
func (f *Files) Switch(next *Files) {
	builds := append([]*build{next.current()}, *f.builds.Load()...)
	builds = builds[:min(len(builds), maxBuilds)]
	f.builds.Store(&builds)
}

// Version that is served.
func (f *Files) Version() string { return f.current().version }

// Lookup returns the file at a path below the root, without a leading slash;
// "" is index.html.
func (f *Files) Lookup(path string) (*Asset, bool) {
	if path == "" {
		path = "index.html"
	}
	for i, b := range *f.builds.Load() {
		if a, ok := b.byPath[path]; ok && (i == 0 || a.Immutable) {
			return a, true
		}
	}
	return nil, false
}

// Names lists the paths of all files, sorted.
func (f *Files) Names() []string { return slices.Sorted(maps.Keys(f.current().byPath)) }

// Extensions lists the frontend's own extension scripts as a server does.
func (f *Files) Extensions() []string { return append([]string(nil), f.current().js...) }

// Verify reads every file against its digest, at most every interval, and
// returns the result with its time.
func (f *Files) Verify(interval time.Duration) (at time.Time, err error) {
	b := f.current()
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.checked) > interval {
		b.checkErr = b.verify()
		b.checked = time.Now()
	}
	return b.checked, b.checkErr
}

func (b *build) verify() error {
	for path, a := range b.byPath {
		for i, file := range []string{a.Path, a.Gzip, a.Brotli} {
			if file == "" {
				continue
			}
			sum, err := wheels.Sum(file)
			if err != nil {
				return fmt.Errorf("frontend file %s: %w", path, err)
			}
			if sum != a.sums[i] {
				return fmt.Errorf("frontend file %s has changed since it was unpacked; restart the agent to unpack it again", path)
			}
		}
	}
	return nil
}
