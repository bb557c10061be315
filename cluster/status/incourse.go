package status

import "regexp"

// numberedAccount matches a new workshop's accounts, which belong to nobody yet.
var numberedAccount = regexp.MustCompile(`\d{3}$`)

// IsNamedParticipant reports whether the account was made for, or given to, a member of the class.
func (p Person) IsNamedParticipant() bool {
	return !p.Instructor && (p.Enrolled || p.Title != string(p.Name) || !numberedAccount.MatchString(p.Title))
}

// InCourse reports whether participants see the template, and it isn't a built-in example.
func (t Template) InCourse() bool { return t.Source != "example" && !t.Hidden }
