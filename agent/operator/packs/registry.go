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
// {"REPOSITORY": [["Class", ...], {"title_aux": "Title", "nodename_pattern": "...", "preemptions": ["Class"]}]}.
// It is read when it is needed, once an hour.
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
	// pattern matches the names of nodes that the pack generates, which the list cannot enumerate.
	pattern *regexp.Regexp
	// preemptions are the classes that originate in this pack, although others list them too.
	preemptions []string
}

// builtIn reports whether the entry is ComfyUI itself.
func (e entry) builtIn() bool { return e.Name == "ComfyUI" }

// claim ranks how strongly an entry claims a node class; 0 is not at all.
//
// The Manager's order is ComfyUI, preemptions, listed classes, then patterns. One exception is made:
// a pattern for a suffix, such as " (rgthree)", is an author's signature, and outranks a pack that
// copied the node. Other patterns, such as "Hunyuan", match too many unrelated nodes for that.
func (e entry) claim(class string) int {
	listed := slices.Contains(e.classes, class)
	matches := e.pattern != nil && e.pattern.MatchString(class)
	signed := matches && strings.HasSuffix(e.pattern.String(), "$")
	switch {
	case listed && e.builtIn():
		return 6
	case slices.Contains(e.preemptions, class):
		return 5
	case signed && listed:
		return 4
	case signed:
		return 3
	case listed:
		return 2
	case matches:
		return 1
	}
	return 0
}

// providers returns the packs that claim all the classes, with the strongest claims in total.
func providers(all []entry, classes []string) (best []entry) {
	strongest := 1
	for _, e := range all {
		total := 0
		for _, class := range classes {
			claim := e.claim(class)
			if claim == 0 {
				total = 0
				break
			}
			total += claim
		}
		if total > strongest {
			strongest, best = total, nil
		}
		if total == strongest {
			best = append(best, e)
		}
	}
	return best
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
	named := slices.DeleteFunc(slices.Clone(all), func(e entry) bool {
		return name == "" || e.builtIn() || !strings.EqualFold(e.Name, name) && !strings.EqualFold(e.title, name)
	})
	for _, found := range [][]entry{providers(named, classes), named, providers(all, classes)} {
		switch {
		case slices.ContainsFunc(found, entry.builtIn):
			return operations.Pin{}, cluster.Errorf(cluster.NotFound, "%.60q is part of ComfyUI itself. If it's missing, the workshop needs a newer version of ComfyUI.", classes[0])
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
			Title       string   `json:"title_aux"`
			Pattern     string   `json:"nodename_pattern"`
			Preemptions []string `json:"preemptions"`
		}
		var classes []string
		pin, err := pinOf(link)
		if errors.Join(err, json.Unmarshal(all[link][0], &classes), json.Unmarshal(all[link][1], &about)) != nil || strings.HasSuffix(link, ".py") {
			continue
		}
		e := entry{Pin: pin, title: about.Title, classes: classes, preemptions: about.Preemptions}
		// Patterns are Python's, and a few may not compile here. One that matches "" would claim everything.
		if pattern, err := regexp.Compile(about.Pattern); err == nil && !pattern.MatchString("") {
			e.pattern = pattern
		}
		out = append(out, e)
	}
	return out
}
