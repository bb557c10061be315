package shots

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// AssignInFilm is Assign for someone who is working on l.Film. A template or handout has one shot in each film.
// Any other workflow keeps its shot, unless its hint picks the film.
func (l *List) AssignInFilm(extraData json.RawMessage, model string) Shot {
	s, h := l.assign(extraData, model), HintOf(extraData)
	if s.Key != "" && (h.Film != "" || l.isTemplate(s, h)) {
		s = l.counterpart(s, model)
	}
	s.Name = cmp.Or(l.Renamed(l.Lookup(s.Key, model)), s.Name)
	return s
}

// isTemplate reports whether a named workflow is neither the user's own nor opened from a take.
func (l *List) isTemplate(s Shot, h Hint) bool {
	fromTake := h.Shot != "" || !h.Saved && tabSuffix.FindStringSubmatch(h.Name)[1] != "" || strings.Contains(s.Key, newShotMark)
	return s.Name != "" && !fromTake && !slices.ContainsFunc(l.workflows, func(w *workflow) bool { return w.key == s.Key && w.Origin == userdata.OriginUser })
}

// counterpart returns s, unless it is in another film than l.Film. It then returns that film's shot of the same name, which may be new.
func (l *List) counterpart(s Shot, model string) Shot {
	keys := l.Keys()
	elsewhere := func(key string) bool {
		key = l.Lookup(key, model).Key
		return l.filmOf(key) != l.Film && (l.films[key] != "" || slices.Contains(keys, key))
	}
	if s.Name != "" && elsewhere(s.Key) {
		s.Key = l.preferFilm(s.Key, s.Name)
	}
	id, mark := cluster.Clip(WorkflowID(s.Key), 40), copyMark+"film-"
	if strings.Contains(s.Key, fromPromptMark) {
		mark = fromPromptMark // Its name still quotes a prompt.
	}
	for n := 1; elsewhere(s.Key); n++ { // An earlier counterpart may have been moved.
		s.Key = nameKey(fmt.Sprintf("%s%s%s-%d", id, mark, l.Film, n), s.Name)
	}
	return s
}
