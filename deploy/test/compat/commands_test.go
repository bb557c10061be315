//go:build compat

package compat

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/released"
)

// TestCommandsAndFlags gives today's build every command of a release with all of its arguments and
// flags. The trailing --help stops the command after parsing, so nothing runs.
func TestCommandsAndFlags(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r *release) {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, anyValue), nil, 0o600))
		parse := func(args ...string) result {
			return execute(t, e2e.Binary(t), dir, nil, append(args, "--help")...)
		}
		for _, args := range [][]string{{"queue", "ls", "--no-such-flag"}, {"queue", "no-such-command"}, {"no-such-command"}, {"version", "extra"}} {
			if parse(args...).code == 0 {
				t.Fatalf("%q is accepted before --help, so this test cannot detect a removed command or flag", args)
			}
		}
		commands := need(t, r.commands)
		for _, name := range slices.Sorted(maps.Keys(commands)) {
			c := commands[name]
			if got := parse(slices.Concat(strings.Fields(name), c.arguments, c.flags)...); got.code != 0 {
				r.report(t, "command %s is rejected: %s", name, got.stderr)
			}
		}
		if len(commands) < 50 || len(commands["run"].flags) < 40 {
			t.Errorf("found only %d commands and %d flags of run", len(commands), len(commands["run"].flags))
		}
	})
}

// anyValue parses as a string, a number, a duration and a file name.
const anyValue = "0"

// command holds sample arguments and flags for everything that a command's help page lists.
type command struct {
	arguments, flags []string
}

var (
	commandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z0-9 -]*?)(?: \(([a-z,-]+)\))?  +\S`)
	// overviewEntry is a command in the two columns that later releases print instead of a full list.
	overviewEntry = regexp.MustCompile(`  ([a-z]+) +[A-Z]`)
	wrappedLine   = regexp.MustCompile(`\n   +`)
	aliasNote     = regexp.MustCompile(`Alias(?:es)?: ([a-z, -]+)\.`)
	flagLine      = regexp.MustCompile(`(?m)^  (?:(-\w), |    )?(--[a-z0-9-]+)(=\S+)?  `)
)

// readCommands walks a release's help pages. Aliases count as commands.
func readCommands(page func(command string) ([]byte, error)) (map[string]command, error) {
	root, err := page("")
	if err != nil {
		return nil, err
	}
	_, list, listed := strings.Cut(string(root), "\nCommands:\n")
	commands := map[string]command{}
	if !listed {
		for _, entry := range overviewEntry.FindAllStringSubmatch(string(root), -1) {
			if err := readGroup(page, entry[1], commands); err != nil {
				return nil, err
			}
		}
	}
	for _, line := range commandLine.FindAllStringSubmatch(list, -1) {
		name, aliases := line[1], line[2]
		help, err := page(name)
		if err != nil {
			return nil, err
		}
		commands[name] = parseHelp(string(help))
		for alias := range strings.FieldsFuncSeq(aliases, func(r rune) bool { return r == ',' }) {
			commands[name[:strings.LastIndex(name, " ")+1]+alias] = commands[name]
		}
	}
	return commands, nil
}

// readGroup adds a command or, if its page lists subcommands, each of those.
func readGroup(page func(command string) ([]byte, error), name string, commands map[string]command) error {
	help, err := page(name)
	if err != nil {
		return err
	}
	_, list, isGroup := strings.Cut(string(help), "\nCommands:\n")
	if !isGroup {
		commands[name] = parseHelp(string(help))
		return nil
	}
	list, _, _ = strings.Cut(list, "\n\n")
	for line := range strings.Lines(wrappedLine.ReplaceAllString(list, " ")) {
		subcommand := name + " " + strings.Fields(line)[0]
		if err := readGroup(page, subcommand, commands); err != nil {
			return err
		}
		if note := aliasNote.FindStringSubmatch(line); note != nil {
			for alias := range strings.SplitSeq(note[1], ", ") {
				commands[name+" "+alias] = commands[subcommand]
			}
		}
	}
	return nil
}

func parseHelp(help string) (c command) {
	usage, _, _ := strings.Cut(help, "\n")
	c.arguments = slices.Repeat([]string{anyValue}, strings.Count(usage, "<"))
	for _, line := range flagLine.FindAllStringSubmatch(help, -1) {
		short, long, placeholder := line[1], line[2], line[3]
		for _, flag := range []string{short, long} {
			if flag == "" || long == "--help" {
				continue
			}
			c.flags = append(c.flags, flag)
			switch strings.Count(placeholder, "=") {
			case 1:
				c.flags = append(c.flags, anyValue)
			case 2: // --set=FLAG=VALUE
				c.flags = append(c.flags, anyValue+"="+anyValue)
			}
		}
	}
	return c
}

// helpPage returns a released command's help. It is cached because starting the binary for every
// command takes several seconds.
func helpPage(commit, binary, name string) ([]byte, error) {
	args := append(strings.Fields(name), "--help")
	path, err := released.Cached(commit, strings.Join(args, "")+".txt", func(path string) error {
		cmd := exec.Command(binary, args...)
		cmd.Env = []string{}
		out, err := cmd.Output()
		if err != nil {
			return fmt.Errorf("%s %q: %w", binary, args, err)
		}
		return os.WriteFile(path, out, 0o644)
	})
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}
