package signin

import (
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// Username returns the existing username that typed means, ignoring letter case. An exact match
// always wins, so accounts that differ only in case stay apart. If no account matches, or several
// do, typed is returned as it is. t may be nil.
func Username(t *people.Table, instructor, typed cluster.User) cluster.User {
	if typed == instructor || !typed.Valid() {
		return typed
	}
	names := []cluster.User{instructor}
	if t != nil {
		if _, known := t.Person(typed); known {
			return typed
		}
		if a, ok := t.Assistant(typed); ok {
			names = append(names, a.Name)
		}
		for _, p := range t.People() {
			names = append(names, p.Name)
		}
	}
	meant, matches := typed, 0
	for _, name := range names {
		if strings.EqualFold(string(name), string(typed)) {
			meant = name
			matches++
		}
	}
	if matches != 1 {
		return typed
	}
	return meant
}

// find is lookup for a name that someone typed. It also returns the name to count guesses under,
// which is the same for every capitalisation whether or not the account exists.
func (s *SignIn) find(typed cluster.User) (name cluster.User, id Identity, hash string, changed int64) {
	if s.cfg.People == nil {
		name = Username(nil, s.cfg.Instructor, typed)
	} else {
		s.cfg.People(func(t *people.Table) { name = Username(t, s.cfg.Instructor, typed) })
	}
	if id, hash, changed = s.lookup(name); id.User == "" {
		name = cluster.User(strings.ToLower(string(name)))
	}
	return name, id, hash, changed
}
