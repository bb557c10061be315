package catalogue

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Licence is what the model's page says; nobody here has read the licence's text.
type Licence struct {
	Name    string `cbor:"1,keyasint,omitempty" json:"name"`
	Link    string `cbor:"2,keyasint,omitempty" json:"link"` // the model's page, where it is read and accepted
	Gated   bool   `cbor:"3,keyasint,omitempty" json:"gated"`
	NotInEU bool   `cbor:"4,keyasint,omitempty" json:"not_in_eu"`
}

// Terms are what the workshop has said of itself.
type Terms struct {
	Country    string `cbor:"1,keyasint,omitempty" json:"country"` // ISO 3166, two letters; "" = not said
	Commercial bool   `cbor:"2,keyasint,omitempty" json:"commercial"`
	Rate       int64  `cbor:"3,keyasint,omitempty" json:"rate"` // bytes a second that one machine may fetch; 0 = no limit
}

var nonCommercial = regexp.MustCompile(`(?i)non-?commercial|\bnc\b|research`)

// NonCommercial reports whether the licence's name suggests that it restricts commercial use.
func (l Licence) NonCommercial() bool { return nonCommercial.MatchString(l.Name) }

const eu = "AT BE BG CY CZ DE DK EE ES FI FR GR HR HU IE IT LT LU LV MT NL PL PT RO SE SI SK"

// Warning says that a model's page names a limit which this workshop is outside of, and which templates
// have no such model. "" is no permission: limits that stand only in a licence's text are not seen.
func (t *Table) Warning(m Model) string {
	m.Licence = m.KnownLicence()
	why := t.terms.against(m.Licence)
	if why == "" {
		return ""
	}
	var all, marked []string
	for _, o := range t.models {
		if all = append(all, o.RequiredBy()...); o.KnownLicence().Name == "" || t.terms.against(o.KnownLicence()) != "" {
			marked = append(marked, o.RequiredBy()...)
		}
	}
	slices.Sort(all)
	words := fmt.Sprintf("%s %s. Read the licence at %s", m.Name, why, m.Licence.Link)
	if free := slices.DeleteFunc(slices.Compact(all), func(name string) bool { return slices.Contains(marked, name) }); len(free) > 0 {
		words += " or use a template whose models have no such restriction listed: " + strings.Join(free[:min(3, len(free))], ", ")
	}
	return words
}

func (t Terms) against(l Licence) string {
	switch {
	case l.NotInEU && slices.Contains(strings.Fields(eu), t.Country):
		return "is not licensed for use in the EU, according to its publisher, and this workshop is in " + t.Country
	case t.Commercial && l.NonCommercial():
		return fmt.Sprintf("has the licence %q, but this workshop is set to commercial use", l.Name)
	}
	return ""
}
