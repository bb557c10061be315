package verda

import (
	"errors"
	"fmt"
	"regexp"
	"unicode/utf8"
)

// maxValueLength limits each argument and variable. Verda doesn't document it, but its users report it.
const maxValueLength = 253

// These are the rules of Verda's CLI.
var (
	deploymentNamePattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	variableNamePattern   = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*$`)
)

// check returns why Verda would refuse a deployment, so that a dry run fails too. It quotes no values.
func (s ContainerSpec) check(name string) error {
	if !deploymentNamePattern.MatchString(name) {
		return fmt.Errorf("the deployment name %q must be at most 63 lower-case letters, digits and inner hyphens", name)
	}
	if len(s.Command) == 0 {
		return errors.New("the container has no start command")
	}
	for i, argument := range s.Command {
		if n := utf8.RuneCountInString(argument); n > maxValueLength {
			return fmt.Errorf("argument %d of the start command has %d characters, but Verda allows %d", i, n, maxValueLength)
		}
	}
	for _, v := range s.Env {
		if !variableNamePattern.MatchString(v.Name) {
			return fmt.Errorf("the variable name %q must be capitals, digits and underscores, and can't start with a digit", v.Name)
		}
		if n := utf8.RuneCountInString(v.Value); n > maxValueLength {
			return fmt.Errorf("the variable %s has %d characters, but Verda allows %d", v.Name, n, maxValueLength)
		}
	}
	return nil
}
