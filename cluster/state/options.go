package state

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
)

// Option is a setting of the whole workshop: it goes over what a node was started with. What
// the keys and their values mean is for those who read them; builds may know different ones.
// One that was taken back has no value, and says since when.
type Option struct {
	Key   string `cbor:"1,keyasint" json:"key"`
	Value string `cbor:"2,keyasint" json:"value"`
	At    int64  `cbor:"3,keyasint" json:"at"` // table milliseconds
	Actor string `cbor:"4,keyasint" json:"actor"`
}

// SetOption sets one; Value "" takes it back. Since level 6.
type SetOption struct {
	Key   string `cbor:"1,keyasint"`
	Value string `cbor:"2,keyasint,omitempty"`
}

// KindSetOption is its kind.
const KindSetOption cluster.Kind = 27

// Kind of SetOption.
func (SetOption) Kind() cluster.Kind { return KindSetOption }

// Bounds of the options.
const (
	maxOptions = 100
	maxOption  = 500 // bytes of a value
)

var optionKey = regexp.MustCompile(`^[a-z][a-z0-9-]{0,39}$`)

// Validate refuses a key or value that can't be stored.
func (c *SetOption) Validate() error {
	if !optionKey.MatchString(c.Key) || len(c.Value) > maxOption || strings.ContainsFunc(c.Value, unicode.IsControl) {
		return cluster.Errorf(cluster.Invalid, "a setting needs a name and a single-line value of at most %d bytes", maxOption)
	}
	return nil
}

func (s *Settings) planOption(c *SetOption, now int64, actor string) (func() any, error) {
	at, known := slices.BinarySearchFunc(s.Options, c.Key, func(o Option, key string) int { return cmp.Compare(o.Key, key) })
	switch err := c.Validate(); {
	case err != nil:
		return nil, err
	case !known && len(s.Options) >= maxOptions:
		return nil, cluster.Errorf(cluster.Quota, "the limit of %d settings has been reached", maxOptions)
	}
	return func() any {
		s.Options = slices.Clone(s.Options)
		if !known {
			s.Options = slices.Insert(s.Options, at, Option{})
		}
		s.Options[at] = Option{Key: c.Key, Value: c.Value, At: now, Actor: actor}
		return nil
	}, nil
}

// Option is what the workshop has set, and whether that holds.
func (s Settings) Option(key string) (o Option, set bool) {
	if i := slices.IndexFunc(s.Options, func(o Option) bool { return o.Key == key }); i >= 0 {
		o = s.Options[i]
	}
	return o, o.Value != ""
}
