package frontends

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
)

// The keys of the workshop settings that hold the instructor's choice, and the version to roll back to.
const (
	Key         = "frontend-version"
	PreviousKey = "frontend-previous"
)

// ExplicitVersion returns the version that a server was started with, or "" if it was left to the default.
func ExplicitVersion(cfg *config.Config) string {
	given := slices.ContainsFunc(cfg.Shown, func(s config.ShownSetting) bool { return s.Name == Key && s.Origin != config.FromDefault })
	if given || cfg.FrontendVersion != frontend.DefaultVersion {
		return cfg.FrontendVersion
	}
	return ""
}

// IsFixed reports whether a server's own settings name its frontend.
func IsFixed(cfg *config.Config) bool {
	return ExplicitVersion(cfg) != "" || cfg.FrontendWheel != "" || cfg.FrontendSHA256 != ""
}

var versionForm = regexp.MustCompile(`^\d{1,5}\.\d{1,5}(\.\d{1,5})?$`)

// IsVersion reports whether text is a frontend's release number.
func IsVersion(text string) bool { return versionForm.MatchString(text) }

// numbers returns zeros for anything that isn't a version.
func numbers(version string) []int {
	out := make([]int, 3)
	if IsVersion(version) {
		for i, part := range strings.Split(version, ".") {
			if n, err := strconv.Atoi(part); err == nil {
				out[i] = n
			}
		}
	}
	return out
}

// Compare orders two versions.
func Compare(a, b string) int { return slices.Compare(numbers(a), numbers(b)) }

// IsBehind reports whether served is older than wanted by more than a patch release.
func IsBehind(served, wanted string) bool {
	return IsVersion(served) && slices.Compare(numbers(served)[:2], numbers(wanted)[:2]) < 0
}
