package roster

import (
	"slices"
	"strings"
	"testing"
)

func added(t *testing.T, r *Roster, in List) (users []string, notes string) {
	t.Helper()
	out, err := r.add(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range out.Cards {
		if c.Error == "" {
			users = append(users, string(c.User)+" "+c.Title)
		}
	}
	return users, strings.Join(out.Notes, "\n")
}

func TestPeopleWithOneNameGetTheirOwnAccounts(t *testing.T) {
	for name, list := range map[string]string{
		"email column": "First name,Last name,Email address\nWei,Example,w1@example.org\nJonas,Sample,j@example.org\nWei,Example,w2@example.org",
		"other column": "Name;Group\nWei Example;A\nJonas Sample;A\nWei Example;B",
		"recipients":   "To:\nWei Example <w1@example.org>\nJonas Sample <j@example.org>\nWei Example <w2@example.org>",
		"one line":     "Wei Example <w1@example.org>; Jonas Sample <j@example.org>; Wei Example <w2@example.org>",
	} {
		t.Run(name, func(t *testing.T) {
			_, r := withDefaults(t, 0)
			users, notes := added(t, r, List{Text: list})
			if want := []string{"user001 Wei Example", "user002 Jonas Sample", "user003 Wei Example"}; !slices.Equal(users, want) {
				t.Errorf("added %q", users)
			}
			if name != "one line" && !(strings.Contains(notes, "line 2 is user001") && strings.Contains(notes, "line 4 is user003")) {
				t.Errorf("the notes don't name both lines: %s", notes)
			}
			if users, _ := added(t, r, List{Text: list}); users != nil {
				t.Errorf("the same list again added %q", users)
			}
		})
	}
}

func TestRepeatedRowIsOnePersonUnlessSheSaysOtherwise(t *testing.T) {
	_, r := withDefaults(t, 0)
	const list = "Name,Email\nWei Example,w@example.org\nWei Example,W@example.org"
	if users, notes := added(t, r, List{Text: list}); len(users) != 1 || !strings.Contains(notes, "lines 2 and 3") {
		t.Errorf("added %q: %s", users, notes)
	}
	p, err := r.preview(t.Context(), List{Text: list})
	if err != nil || !p.People[0].SameName || !p.People[1].SameName {
		t.Fatalf("%+v, %v", p, err)
	}
	if users, _ := added(t, r, List{Text: list, Choices: map[string]string{p.People[1].Key: ChoiceAdd}}); !slices.Equal(users, []string{"user002 Wei Example"}) {
		t.Errorf("choosing the second row added %q", users)
	}
	if users, _ := added(t, r, List{Text: "Wei Example", Choices: map[string]string{"Wei Example": ChoiceAdd}}); !slices.Equal(users, []string{"user003 Wei Example"}) {
		t.Errorf("a late enrolment with the same name added %q", users)
	}
}
