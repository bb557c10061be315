package main

import (
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
)

// omitOtherCommands limits the parser to the top-level command that args begin with. Building the
// others takes longer than most commands run. Without such a command, the parser is complete.
func omitOtherCommands(args []string) kong.Option {
	var others []string
	selected := false
	for field := range reflect.TypeFor[grammar]().Fields() {
		if _, isCommand := field.Tag.Lookup("cmd"); !isCommand {
			continue
		}
		if len(args) > 0 && args[0] == commandName(field) {
			selected = true
		} else {
			others = append(others, field.Name)
		}
	}
	if !selected {
		return kong.IgnoreFields()
	}
	return kong.IgnoreFields(`^grammar\.(` + strings.Join(others, "|") + `)$`)
}

// commandName returns the word that selects a field of grammar. Names of several words need a name tag.
func commandName(field reflect.StructField) string {
	if name, ok := field.Tag.Lookup("name"); ok {
		return name
	}
	return strings.ToLower(field.Name)
}
