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

// TitleInUse reports whether another shot in the same film as the one with this key has a title.
func (l *List) TitleInUse(title, key string) bool {
	return l.TitleInFilm(l.filmOf(key), title, key)
}

// TitleInFilm reports whether a film has a shot with a title, other than the one with this key.
func (l *List) TitleInFilm(film, title, key string) bool {
	return l.titlesIn(film, key)[strings.ToLower(title)]
}

// titlesIn returns the titles, in lower case, of a film's shots. The film "" is all films.
func (l *List) titlesIn(film, exceptKey string) map[string]bool {
	titles := make(map[string]bool, len(l.stored))
	for as, inUse := range l.stored {
		s := l.Lookup(as.key, as.model)
		if inUse && s.Key != exceptKey && (film == "" || l.filmOf(s.Key) == film) {
			titles[strings.ToLower(l.TitleOf(s))] = true
		}
	}
	return titles
}

// NewShot returns a shot without takes, for the workflow with this id, which may be "". Jobs join it through Pin.
// The title is cleaned and shortened, and numbered if another shot in l.Film has it as its title or name.
func (l *List) NewShot(workflowID, title string) Shot {
	return l.newShot(l.Film, workflowID, newShotMark, title)
}

// NewShotFromPrompt is NewShot for a title that was taken from a prompt.
func (l *List) NewShotFromPrompt(workflowID, words string) Shot {
	return l.newShot(l.Film, workflowID, fromPromptMark, words)
}

// Planned is a shot that a film lists. If it has a title, it exists even without takes.
type Planned struct {
	Film, Key, Title string
	FromPrompt       bool // Title quotes a prompt
	Deleted          bool // it only exists while it has takes or jobs
}

// AddPlanned adds a shot to the list. A title that its takes were given takes precedence.
func (l *List) AddPlanned(p Planned) {
	l.films[p.Key] = p.Film
	if p.Title == "" {
		return
	}
	if !p.Deleted {
		l.stored[storedAs{key: p.Key}] = true
	}
	shot, title := l.Lookup(p.Key, ""), l.filter.Text(p.Title)
	if p.FromPrompt {
		l.planned[shot.Key] = title
	} else if l.renamed[shot.Key] == "" && (title != l.TitleOf(shot) || l.TitleIsPrompt(shot)) {
		l.renamed[shot.Key] = title
	}
}

// Plan adds a new shot to the list. Its title is numbered only if another shot in the film has it.
func (l *List) Plan(film, title string, fromPrompt bool) Shot {
	mark := newShotMark
	if fromPrompt {
		mark = fromPromptMark
	}
	shot := l.newShot("", "", mark, title)
	shot.Name = numbered(title, l.titlesIn(film, ""), nil)
	l.AddPlanned(Planned{Film: film, Key: shot.Key, Title: shot.Name, FromPrompt: fromPrompt})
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

// Keys returns the keys of InUse, and then those of the other shots with a job or a deleted take. A key may be repeated.
func (l *List) Keys() []string {
	var keys []string
	for _, as := range slices.AppendSeq(slices.Clone(l.binned), maps.Keys(l.stored)) {
		keys = append(keys, l.Lookup(as.key, as.model).Key)
	}
	slices.Sort(keys)
	return append(l.InUse(), keys...)
}

// newShot gives a shot a name that is unique in a film, because a reopened take finds its shot by that name.
// The film "" is all films.
func (l *List) newShot(film, workflowID, mark, title string) Shot {
	names := map[string]bool{}
	for as, inUse := range l.stored {
		if s := l.Lookup(as.key, as.model); inUse && (film == "" || l.filmOf(s.Key) == film) {
			names[s.Name] = true
		}
	}
	title = numbered(title, l.titlesIn(film, ""), names)
	return Shot{nameKey(cluster.Clip(WorkflowID(workflowID), 40)+mark+rand.Text()[:10], title), title}
}

// numbered cleans a title, and adds the lowest number that makes it unique.
func numbered(title string, lowerCaseTitles, names map[string]bool) string {
	base := cmp.Or(cluster.Plain(title, takes.MaxShotTitle), "Untitled shot")
	title = base
	for n := 2; lowerCaseTitles[strings.ToLower(title)] || names[title]; n++ {
		suffix := fmt.Sprint(" ", n)
		title = strings.TrimSpace(cluster.Clip(base, takes.MaxShotTitle-len(suffix))) + suffix
	}
	return title
}

// CleanTitle returns a title that a user typed as one line of visible text, which may be empty.
func CleanTitle(typed string) (string, error) {
	title := cluster.Plain(typed, 4*takes.MaxShotTitle)
	if len(title) > takes.MaxShotTitle {
		return "", cluster.Errorf(cluster.Invalid, "This title is too long. Shorten it and try again.")
	}
	return title, nil
}
