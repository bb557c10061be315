package config

import (
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// envKey is the environment key of a setting that has no key of its own.
func envKey(name string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// renamed gives what stands under a setting's old name its name of today, and notes what to
// write from now on. given holds flags by name, or keys of where.
func (l *loader) renamed(given map[string]string, where string, flags bool) error {
	for _, s := range l.table {
		if s.Was == "" {
			continue
		}
		old, now, dashes := envKey(s.Was), s.Env, ""
		if flags {
			old, now, dashes = s.Was, s.Name, "--"
		}
		text, there := given[old]
		if !there {
			continue
		}
		if _, both := given[now]; both {
			return cluster.Errorf(cluster.Invalid, "%s%s is the old name of %s%s, and %s sets both: remove the old one", dashes, old, dashes, now, where)
		}
		delete(given, old)
		given[now] = text
		l.out.Notes = append(l.out.Notes, fmt.Sprintf("%s%s has been renamed to %s%s: update it in %s. The old name still works in this release", dashes, old, dashes, now, where))
	}
	return nil
}
