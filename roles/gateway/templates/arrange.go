package templates

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Readiness ranks how close a template is to running.
type Readiness int

// The ranks.
const (
	Blocked      Readiness = iota // a model has no download link, or needs a token
	Downloadable                  // nothing is known to prevent its downloads
	Available                     // the GPUs have its models and nodes
)

// What a template makes; see Template.Makes.
const (
	MakesVideo = "video"
	MakesImage = "image"
	MakesAudio = "audio"
)

// Makes returns the main kind of result that the template saves, or "" if that isn't known.
func (t *Template) Makes() string {
	saves := func(words ...string) bool {
		for class := range t.needs.required {
			class = strings.ToLower(class)
			has := func(word string) bool { return strings.Contains(class, word) }
			if (has("save") || has("preview") || has("videocombine")) && slices.ContainsFunc(words, has) && !has("latent") {
				return true
			}
		}
		return false
	}
	switch {
	case saves("video", "webm", "animated"):
		return MakesVideo
	case saves("image"):
		return MakesImage
	case saves("audio"):
		return MakesAudio
	}
	return ""
}

// Result returns how exactly this content fared in its last rehearsal, or "" if it hasn't been in one.
func (t *Template) Result(listings []classroom.Listing, name string) operations.Result {
	switch result := classroom.FindListing(listings, name).Result; {
	case result.Version != t.version:
		return ""
	case result.Passed:
		return operations.Passed
	}
	return operations.Failed
}

// Shown returns the templates that participants see, without .json and in the instructor's order.
func (t *Set) Shown() []string {
	names := []string{}
	for _, file := range t.Order {
		if !t.Hidden[file] {
			names = append(names, stem(file))
		}
	}
	return names
}

// arranged returns a copy with Order, Hidden, First and the edited forms filled in. An explicit default is never hidden.
func (t *Set) arranged(explicit string, listings []classroom.Listing, readiness map[string]Readiness) *Set {
	next, explicit := *t, stem(explicit)
	next.Hidden, next.forms = map[string]bool{}, map[string]*classroom.TemplateForm{}
	position := map[string]int64{}
	for _, l := range listings {
		position[l.Name+".json"] = l.Position
		next.forms[l.Name+".json"] = l.Form
		if l.Hidden && l.Name != explicit {
			next.Hidden[l.Name+".json"] = true
		}
	}
	// Without a position, the folders' files come by name, and then uploads in the order they were added.
	added := func(file string) int64 {
		if t.sources[file] != SourceAdded {
			return 0
		}
		return t.ByName[file].added
	}
	next.Order = slices.SortedStableFunc(slices.Values(t.Names), func(a, b string) int {
		return cmp.Or(cmp.Compare(cmp.Or(position[a], math.MaxInt64), cmp.Or(position[b], math.MaxInt64)), cmp.Compare(added(a), added(b)))
	})
	if next.First = explicit; t.Opens(explicit) != nil {
		next.First = next.automaticDefault(listings, readiness)
	}
	return &next
}

// automaticDefault returns the best template for a first visit, or "" if none can open. Of equally
// good ones, it takes the first in the instructor's order.
func (t *Set) automaticDefault(listings []classroom.Listing, readiness map[string]Readiness) (best string) {
	bestScore := -1
	for _, name := range t.Shown() {
		one := t.ByName[name+".json"]
		if len(one.needs.classes) == 0 || !CanOpen(name) {
			continue
		}
		// The built-in video examples run only on sketch.
		result, video := one.Result(listings, name), one.Makes() == MakesVideo && one.preview == nil
		passed := result == operations.Passed
		unordered := classroom.FindListing(listings, name).Position == 0
		score := 0
		for _, met := range []bool{ // each outweighs all that follow
			result != operations.Failed,
			passed && video,
			passed || readiness[name] == Available,
			passed || readiness[name] != Blocked,
			video,
			passed,
			name == "first_picture" && unordered, // the simplest example
			unordered && one.quickStart != nil && one.quickStart(),
		} {
			if score *= 2; met {
				score++
			}
		}
		if score > bestScore {
			best, bestScore = name, score
		}
	}
	return best
}
