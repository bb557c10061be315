package connections

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
)

// Values holds a connection's values by field name. Blank and hidden fields are absent.
type Values map[string]string

// Choice is one option of a Field.
type Choice struct {
	Value string `json:"value"`
	Label string `json:"label"`
}

// Field describes one input of a connection's form.
type Field struct {
	Name        string `json:"name"`
	Label       string `json:"label"`
	Hint        string `json:"hint,omitempty"`
	Placeholder string `json:"placeholder,omitempty"`
	// Secret values are encrypted and never returned. Leaving one blank keeps the stored value.
	Secret   bool `json:"secret,omitempty"`
	Optional bool `json:"optional,omitempty"`
	// Address marks a field that decides where the secrets are sent. When it changes, stored secrets are not reused.
	Address bool     `json:"address,omitempty"`
	Choices []Choice `json:"choices,omitempty"`
	// When shows the field, and requires it, only if these earlier fields have these values.
	When map[string]string `json:"when,omitempty"`
}

// Kind describes one outside service.
type Kind struct {
	Name, Title, Help string
	Fields            []Field
	// Override returns the flag or environment key that takes precedence on this server, or "". It may be nil.
	Override func() string
	// Test tries the values against the real service, and must return when ctx ends. Its error is shown to the instructor.
	Test func(ctx context.Context, v Values) (Result, error)
	// Probe replaces Test in automatic retests, if Test sends a message. It proves less, so it can't
	// clear a rejection. It may be nil.
	Probe func(ctx context.Context, v Values) (Result, error)
	// Inspect checks what the workshop keeps at the service, once the saved values have passed their
	// test. It never prevents a save. It may be nil.
	Inspect func(ctx context.Context) (Result, error)
	// InDoubt reports that the service has refused something. A retest follows each time it becomes true. It may be nil.
	InDoubt func() bool
	// RetestsHere reports whether this server runs the automatic retests. If it is nil, the leader does.
	RetestsHere func() bool
	// Allow may refuse a save, or a disconnect (next is nil). was is nil if nothing is stored, and
	// lacks the secrets if they can't be decrypted. It may be nil.
	Allow func(ctx context.Context, was, next Values) error
}

// Result is the outcome of a test. Command, Detail and Rejected also accompany an error.
type Result struct {
	Message  string
	Values   Values // corrections to store, such as the address that worked
	Command  string // a command to show, only for things that need a terminal
	Detail   string // raw errors and provider IDs, shown under a toggle
	Rejected bool   // the service refused the values, so waiting won't help
	Warning  bool   // Message names a risk that the instructor should accept before saving
}

// maxValue limits the length of one value, in bytes.
const maxValue = 2048

func (k *Kind) field(name string) (Field, bool) {
	i := slices.IndexFunc(k.Fields, func(f Field) bool { return f.Name == name })
	if i < 0 {
		return Field{}, false
	}
	return k.Fields[i], true
}

func (k *Kind) override() string {
	if k.Override == nil {
		return ""
	}
	return k.Override()
}

// resolve cleans and validates what was entered, and fills blank secrets from the stored values.
func (k *Kind) resolve(entered, stored Values) (Values, error) {
	next := Values{}
	for _, f := range k.Fields {
		if value := Clean(entered[f.Name]); value != "" && f.shown(next) {
			if err := f.check(value); err != nil {
				return nil, err
			}
			next[f.Name] = value
		}
	}
	moved := slices.ContainsFunc(k.Fields, func(f Field) bool {
		kept := f.Secret && f.shown(next) && next[f.Name] == ""
		return f.Address && !kept && next[f.Name] != stored[f.Name]
	})
	for _, f := range k.Fields {
		saved := f.Secret && stored[f.Name] != ""
		switch {
		case next[f.Name] != "" || !f.shown(next):
		case saved && !moved:
			next[f.Name] = stored[f.Name]
		case f.Optional:
		case saved:
			return nil, cluster.Errorf(cluster.Invalid, "The address has changed, so enter “%s” again. A saved secret is never sent to a different address.", f.Label)
		default:
			return nil, cluster.Errorf(cluster.Invalid, "“%s” is required.", f.Label)
		}
	}
	return next, nil
}

func (f Field) shown(v Values) bool {
	for name, want := range f.When {
		if v[name] != want {
			return false
		}
	}
	return true
}

// check validates a cleaned value. Its errors never quote the value.
func (f Field) check(value string) error {
	address, err := url.Parse(value)
	switch {
	case len(value) > maxValue:
		return cluster.Errorf(cluster.Invalid, "“%s” is too long. It can be at most %d characters.", f.Label, maxValue)
	case strings.ContainsFunc(value, unicode.IsControl):
		return cluster.Errorf(cluster.Invalid, "“%s” must be a single line of text.", f.Label)
	case len(f.Choices) > 0 && !slices.ContainsFunc(f.Choices, func(c Choice) bool { return c.Value == value }):
		return cluster.Errorf(cluster.Invalid, "Choose one of the options for “%s”.", f.Label)
	case !f.Secret && err == nil && address.User != nil:
		return cluster.Errorf(cluster.Invalid, "Remove the username and password from “%s”. This field is not encrypted.", f.Label)
	}
	return nil
}
