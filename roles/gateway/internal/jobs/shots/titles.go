package shots

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/takes"
)

// newShotMark is in the key of a shot that was created on the Film page. Such a key ends with the shot's first title, so
// creating the shot needs no command of its own.
const newShotMark = copyMark + "shot-"

// fromPromptMark replaces newShotMark if the first title is the beginning of a prompt.
const fromPromptMark = newShotMark + "auto-"

// storedAs is a key and a main model with which takes or jobs are stored.
type storedAs struct{ key, model string }

// Of returns the shot that a take is in, after any move.
func (l *List) Of(row *takes.Take) Shot { return l.Lookup(row.CurrentShot(), row.Model) }

// Renamed returns the title to which the user renamed a shot, or "".
func (l *List) Renamed(s Shot) string { return l.renamed[s.Key] }

// OwnTitle returns the title that the user gave a shot, or "" if it is named after its workflow.
func (l *List) OwnTitle(s Shot) string {
	if l.Renamed(s) == "" && strings.Contains(s.Key, newShotMark) {
		return cmp.Or(l.planned[s.Key], s.Name)
	}
	return l.Renamed(s)
}

// TitleIsPrompt reports whether a shot's title quotes a prompt, which other participants must not see.
func (l *List) TitleIsPrompt(s Shot) bool {
	return l.Renamed(s) == "" && strings.Contains(s.Key, fromPromptMark)
}

// TitleOf returns the title to show for a shot, or "" if it has none.
func (l *List) TitleOf(s Shot) string { return cmp.Or(l.OwnTitle(s), l.Title(s.Name)) }

// Find returns the shot with this key, if it is planned or the user has a take or job in it.
func (l *List) Find(key string) (Shot, bool) {
	for as := range l.stored {
		if s := l.Lookup(as.key, as.model); key != "" && s.Key == key {
			return s, true
		}
	}
	return Shot{}, false
}

// Filters select the takes and jobs of a shot.
func (l *List) Filters(s Shot) (filters []takes.ShotFilter) {
	models := map[string][]string{}
	for as := range l.stored {
		if l.Lookup(as.key, as.model).Key == s.Key {
			models[as.key] = append(models[as.key], as.model)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(models)) {
		f := takes.ShotFilter{Shot: key}
		if len(l.templates[key]) > 1 { // several templates shared this id
			f.Models = models[key]
		}
		filters = append(filters, f)
	}
	return filters
}

// TitleInUse reports whether a shot with takes or unfinished jobs, other than the one with the key except, has this title.
func (l *List) TitleInUse(title, except string) bool {
	for as, inUse := range l.stored {
		if s := l.Lookup(as.key, as.model); inUse && s.Key != except && strings.EqualFold(l.TitleOf(s), title) {
			return true
		}
	}
	return false
}

// NewShot returns a shot without takes, for the workflow with this id, which may be "". Jobs join it through Pin.
// The title is cleaned and shortened, and numbered if another shot has it as its title or name.
func (l *List) NewShot(workflowID, title string) Shot {
	return l.newShot(workflowID, newShotMark, title)
}

// NewShotFromPrompt is NewShot for a title that was taken from a prompt.
func (l *List) NewShotFromPrompt(workflowID, words string) Shot {
	return l.newShot(workflowID, fromPromptMark, words)
}

// Planned is a shot that was added to a film, and exists even without takes.
type Planned struct {
	Key, Title string
	FromPrompt bool // Title quotes a prompt
}

// AddPlanned adds a shot to the list. A title that its takes were given takes precedence.
func (l *List) AddPlanned(p Planned) {
	l.stored[storedAs{key: p.Key}] = true
	shot, title := l.Lookup(p.Key, ""), l.filter.Text(p.Title)
	if p.FromPrompt {
		l.planned[shot.Key] = title
	} else if l.renamed[shot.Key] == "" && (title != l.TitleOf(shot) || l.TitleIsPrompt(shot)) {
		l.renamed[shot.Key] = title
	}
}

// Plan returns a new shot like NewShot, and adds it to the list.
func (l *List) Plan(title string, fromPrompt bool) Shot {
	mark := newShotMark
	if fromPrompt {
		mark = fromPromptMark
	}
	shot := l.newShot("", mark, title)
	l.AddPlanned(Planned{shot.Key, shot.Name, fromPrompt})
	return shot
}

// InUse returns the keys of the shots that have takes or unfinished jobs, in the order that they were begun.
func (l *List) InUse() []string {
	began := map[string]int64{}
	for as, at := range l.began {
		if key := l.Lookup(as.key, as.model).Key; key != "" {
			began[key] = min(cmp.Or(began[key], at), at)
		}
	}
	return slices.SortedFunc(maps.Keys(began), func(a, b string) int { return cmp.Or(cmp.Compare(began[a], began[b]), cmp.Compare(a, b)) })
}

// nameInUse reports whether a shot with takes or unfinished jobs has this name, which it keeps when it is renamed.
func (l *List) nameInUse(name string) bool {
	for as, inUse := range l.stored {
		if inUse && l.Lookup(as.key, as.model).Name == name {
			return true
		}
	}
	return false
}

func (l *List) newShot(workflowID, mark, title string) Shot {
	base := cmp.Or(cluster.Plain(title, takes.MaxShotTitle), "Untitled shot")
	title = base
	for n := 2; l.TitleInUse(title, "") || l.nameInUse(title); n++ {
		suffix := fmt.Sprint(" ", n)
		title = cluster.Plain(base, takes.MaxShotTitle-len(suffix)) + suffix
	}
	return Shot{nameKey(cluster.Clip(WorkflowID(workflowID), 40)+mark+rand.Text()[:10], title), title}
}

// CleanTitle returns a title that a user typed as one line of visible text, which may be empty.
func CleanTitle(typed string) (string, error) {
	title := cluster.Plain(typed, 4*takes.MaxShotTitle)
	if len(title) > takes.MaxShotTitle {
		return "", cluster.Errorf(cluster.Invalid, "This title is too long. Shorten it and try again.")
	}
	return title, nil
}
