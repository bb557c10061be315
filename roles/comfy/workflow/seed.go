package workflow

import "strings"

// IsSeed reports whether an input of this name is a seed, such as "seed", "noise_seed" or "Seed".
func IsSeed(name string) bool { return strings.HasSuffix(strings.ToLower(name), "seed") }

// omittedFromDigests is the rule by which Form and Content leave out seeds. Their results are stored, so it
// must not follow changes to IsSeed.
func omittedFromDigests(name string) bool { return strings.HasSuffix(name, "seed") }
