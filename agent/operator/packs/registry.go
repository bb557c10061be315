package packs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Registry is the list that ComfyUI's manager keeps of packs and their nodes, extension-node-map.json:
// {"REPOSITORY": [["Class", ...], {"title_aux": "Title"}]}. It is read when it is needed, once an hour.
type Registry struct {
	URL string

	mu      sync.Mutex
	read    time.Time
	entries []entry
}

type entry struct {
	operations.Pin
	title   string
	classes []string
}

// public are the repositories that a participant may name. The leader fetches what is asked for, so any
// address would be a way into its network.
var public = regexp.MustCompile(`^https://(github\.com|gitlab\.com|codeberg\.org)/\w[\w.-]*/\w[\w.-]*`)

// pinOf names a repository's pack as git clone would its folder.
func pinOf(link string) (operations.Pin, error) {
	u, err := url.Parse(link)
	name := strings.TrimSuffix(path.Base(link), ".git")
	if err != nil || u.User != nil || u.RawQuery != "" || len(link) > 200 || !slices.Contains([]string{"https", "http", "file"}, u.Scheme) || !operations.ValidName(name) {
		return operations.Pin{}, cluster.Errorf(cluster.Invalid, "Enter a link to a public Git repository, such as https://github.com/NAME/PACK.")
	}
	return operations.Pin{Name: strings.ReplaceAll(name, ".", "_"), Link: link}, nil // it becomes a module of Python's
}

// Find returns the pack of a link, of a name, or that has some classes. Only a trusted asker may name any host.
func (r *Registry) Find(ctx context.Context, name string, classes []string, trusted bool) (operations.Pin, error) {
	switch name = strings.TrimSpace(name); {
	case public.MatchString(name):
		return pinOf(strings.TrimSuffix(public.FindString(name), ".git"))
	case strings.Contains(name, "://") && trusted:
		return pinOf(name)
	case strings.Contains(name, "://"):
		return operations.Pin{}, cluster.Errorf(cluster.Invalid, "Enter the node pack's name, or a link to it on github.com, gitlab.com or codeberg.org.")
	}
	all := r.list(ctx)
	if len(all) == 0 {
		return operations.Pin{}, cluster.Errorf(cluster.NotFound, "Node pack search is unavailable right now. Enter a link to the node pack instead.")
	}
	if len(classes) == 0 {
		classes = []string{name}
	}
	named := func(e entry) bool {
		return name != "" && (strings.EqualFold(e.Name, name) || strings.EqualFold(e.title, name))
	}
	has := func(e entry) bool {
		return !slices.ContainsFunc(classes, func(c string) bool { return !slices.Contains(e.classes, c) })
	}
	for _, fits := range []func(entry) bool{func(e entry) bool { return named(e) && has(e) }, named, has} {
		switch found := slices.DeleteFunc(slices.Clone(all), func(e entry) bool { return !fits(e) }); {
		case len(found) == 1:
			return found[0].Pin, nil
		case len(found) > 1:
			return operations.Pin{}, cluster.Errorf(cluster.Invalid, "Several node packs match, including %s and %s. Enter the link to the one you want.", found[0].Link, found[1].Link)
		}
	}
	return operations.Pin{}, cluster.Errorf(cluster.NotFound, "No node pack found for %.60q. Enter a link to it instead.", cmp.Or(name, classes[0]))
}

// list is the last one that could be read.
func (r *Registry) list(ctx context.Context) []entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL, nil)
	if since := time.Since(r.read); err != nil || since < time.Minute || since < time.Hour && r.entries != nil {
		return r.entries
	}
	r.read = time.Now()
	resp, err := (&http.Client{Timeout: 6 * time.Second}).Do(req)
	if err != nil {
		return r.entries
	}
	defer resp.Body.Close()
	if all := parseRegistry(io.LimitReader(resp.Body, 32<<20)); all != nil {
		r.entries = all
	}
	return r.entries
}

func parseRegistry(r io.Reader) (out []entry) {
	var all map[string][2]json.RawMessage
	_ = json.NewDecoder(r).Decode(&all) // what has the form counts
	for _, link := range slices.Sorted(maps.Keys(all)) {
		var about struct {
			Title string `json:"title_aux"`
		}
		var classes []string
		pin, err := pinOf(link)
		if errors.Join(err, json.Unmarshal(all[link][0], &classes), json.Unmarshal(all[link][1], &about)) == nil && !strings.HasSuffix(link, ".py") && pin.Name != "ComfyUI" {
			out = append(out, entry{pin, about.Title, classes})
		}
	}
	return out
}
