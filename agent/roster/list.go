package roster

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// maxTitle is how much of a name is kept, in bytes.
const maxTitle = 80

// before is what lists have in front of a name: bullets, numbers, boxes to tick.
var before = regexp.MustCompile(`^(?:[\s\p{Pd}*•·‣◦▪●○■□☐☑✓✔→>#]+|\(?\d{1,3}(?:[.):\]]+|\s))+`)

// titled is the name in a line of a list as people paste it: from a text with numbers, from
// the columns of a spreadsheet, from the recipients of a mail.
func titled(line string) string {
	var names, rest []string
	for column := range strings.SplitSeq(line, "\t") {
		var words []string
		for word := range strings.FieldsSeq(before.ReplaceAllString(column+" ", "")) {
			if name, _, address := strings.Cut(word, "@"); address {
				rest = append(rest, strings.Trim(name, "<("))
				continue
			}
			words = append(words, word)
		}
		names = append(names, strings.Trim(strings.Join(words, " "), " \"“”„,;"))
	}
	if name := cluster.Plain(strings.Join(names, " "), maxTitle); name != "" {
		return name
	}
	return cluster.Plain(strings.Join(rest, " "), maxTitle)
}

// read makes a card for each person of a list, with a name that nobody has or had, or with why
// they cannot be added. Empty lines are none.
func (r *Roster) read(in List) (cards []Card) {
	r.cfg.Tables.People(func(t *people.Table) {
		taken, called := map[cluster.User]bool{}, map[string]cluster.User{}
		for _, p := range t.People() {
			taken[p.Name], called[strings.ToLower(p.Title)] = true, p.Name
		}
		delete(called, "")
		for _, one := range in.People {
			c := Card{User: cluster.User(strings.TrimSpace(string(one.Name))), Title: titled(one.Title)}
			if c.User == "" && c.Title == "" {
				continue
			}
			cards = append(cards, r.enter(t, c, in.Prefix, taken, called))
		}
		for range min(in.Count, most+1) {
			cards = append(cards, r.enter(t, Card{}, in.Prefix, taken, called))
		}
	})
	return cards
}

func (r *Roster) enter(t *people.Table, c Card, prefix string, taken map[cluster.User]bool, called map[string]cluster.User) Card {
	key := strings.ToLower(c.Title)
	if u, there := called[key]; there && c.User == "" {
		c.Error = fmt.Sprintf("%s is already in the workshop as %s. If this is a different person, add an initial or change the name slightly.", c.Title, u)
		return c
	}
	for n := 1; c.User == ""; n++ {
		u := cluster.User(fmt.Sprintf("%s%03d", cmp.Or(prefix, r.cfg.Prefix), n))
		if !taken[u] && !t.Gone(u) && u != r.cfg.Instructor {
			c.User = u
		}
	}
	if err := config.CheckName(c.User, r.cfg.Instructor); err != nil {
		c.Error = cluster.MessageOf(err)
	} else if taken[c.User] {
		c.Error = fmt.Sprintf("%s already exists.", c.User)
	} else if taken[c.User] = true; c.Title != "" {
		called[key] = c.User
	}
	return c
}
