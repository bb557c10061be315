package config

import "strings"

// Suggest returns the known name that an unknown one most likely means, or "" if none is similar.
// The prefix that all environment keys share does not count as similarity.
func Suggest(unknown string, known []string) string {
	nearest := Nearest(unknown, known)
	typed, meant := strings.TrimPrefix(unknown, EnvPrefix), strings.TrimPrefix(nearest, EnvPrefix)
	if EditDistance(typed, meant) > max(2, len(typed)/3) {
		return ""
	}
	return nearest
}
