package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/manual"
)

const (
	program   = "comfyume-agent"
	helpWidth = 80 // columns
)

// task is a heading of the overview, with its top-level commands.
type task struct {
	title    string
	commands []summary
}

// summary describes a command in the few words that fit into half a line.
type summary struct{ name, text string }

// tasks lists every top-level command once. The overview prints the first half in its left column.
func tasks() []task {
	return []task{
		{"Run a class", []summary{
			{"class", "Announcements and handouts"},
			{"course", "Name, end, archive a course"},
			{"queue", "View, pause or limit jobs"},
			{"job", "Cancel, retry or move jobs"},
			{"submit", "Queue a workflow file"},
			{"user", "Accounts and sign-in cards"},
			{"connect", "Use ComfyUI from local apps"},
		}},
		{"Prepare for class", []summary{
			{"timetable", "Schedule the day"},
			{"rehearse", "Test every template"},
			{"cost", "Costs and budget"},
			{"rent", "Rent GPUs from Verda"},
			{"model", "Download and verify models"},
			{"pack", "Install node packs"},
			{"comfyui", "Update or roll back ComfyUI"},
			{"backup", "Back up and restore"},
			{"import", "Import a v1 workshop"},
		}},
		{"Monitor and troubleshoot", []summary{
			{"status", "Workshop overview"},
			{"dashboard", "Open the dashboard"},
			{"doctor", "Diagnose problems"},
			{"errors", "Look up a user's errors"},
			{"disk", "Disk usage"},
			{"free-space", "Remove deleted files now"},
			{"notify", "Test notifications"},
			{"version", "Print the version"},
		}},
		{"Manage machines", []summary{
			{"install", "Set up the service"},
			{"run", "Start the agent (default)"},
			{"config", "Show and change settings"},
			{"node", "Add or remove machines"},
			{"worker", "GPU status, logs, restarts"},
			{"raft", "Replication and recovery"},
			{"upgrade", "Upgrade ComfyuME"},
			{"unit", "Generate a systemd unit"},
			{"completion", "Set up tab completion"},
		}},
	}
}

// exitCodes describes the constants in main.go.
const exitCodes = `0 OK, 1 failed,
2 usage error, 3 degraded, 4 agent unreachable, 5 no leader, 10 not found`

// overview returns the top-level help, which fits on one screen.
func overview() string {
	all := tasks()
	left, right := column(all[:len(all)/2]), column(all[len(all)/2:])
	left = append(left, "  help      Read the manual: help topics")
	lines := make([]string, max(len(left), len(right)))
	copy(lines, left)
	for i, line := range right {
		lines[i] = strings.TrimRight(fmt.Sprintf("%-41s%s", lines[i], line), " ")
	}
	return "ComfyuME runs a multi-user ComfyUI workshop. Try it: " + program + " --dev\n" +
		"Usage: " + program + " <command> [--json] [--state-dir=DIR] [flags]\n" +
		strings.Join(lines, "\n") + "\n" +
		"Try 'COMMAND --help', or 'run --help' for settings. Exit codes: " + exitCodes + ".\n"
}

// column lays out tasks one below the other.
func column(all []task) (lines []string) {
	width := 0
	for _, t := range all {
		for _, c := range t.commands {
			width = max(width, len(c.name))
		}
	}
	for i, t := range all {
		if i > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, t.title)
		for _, c := range t.commands {
			lines = append(lines, fmt.Sprintf("  %-*s %s", width, c.name, c.text))
		}
	}
	return lines
}

// printHelp prints the overview, a group's commands, or one command's arguments and flags.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	node := ctx.Selected()
	if node == nil {
		_, err := io.WriteString(ctx.Stdout, overview())
		return err
	}
	head := "Usage: " + usage(node) + "\n"
	if len(node.Aliases) > 0 {
		head += "Alias: " + strings.Join(node.Aliases, ", ") + "\n"
	}
	if !node.Leaf() {
		_, err := io.WriteString(ctx.Stdout, head+groupHelp(node))
		return err
	}
	tail := exampleHelp(node)
	if node != ctx.Model.DefaultCmd && slices.ContainsFunc(node.Flags, isSetting) {
		for _, f := range node.Flags {
			f.Hidden = f.Hidden || isSetting(f)
		}
		tail = "\nAlso accepts the settings listed by '" + program + " run --help'.\n" + tail
	}
	if _, err := io.WriteString(ctx.Stdout, head); err != nil {
		return err
	}
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}
	_, err := io.WriteString(ctx.Stdout, tail)
	return err
}

// isSetting reports whether a flag comes from the settings table, whose flags all have a group.
func isSetting(f *kong.Flag) bool { return f.Group != nil }

// groupHelp lists the commands of a group, followed by its examples.
func groupHelp(group *kong.Node) string {
	width := 0
	for _, c := range subcommands(group) {
		width = max(width, len(c.Name))
	}
	var b strings.Builder
	b.WriteString("\n" + wrap(group.Help, "", "") + "\nCommands:\n")
	for _, c := range subcommands(group) {
		text := c.Help
		if len(c.Aliases) > 0 {
			text += " Alias: " + strings.Join(c.Aliases, ", ") + "."
		}
		b.WriteString(wrap(text, fmt.Sprintf("  %-*s  ", width, c.Name), strings.Repeat(" ", width+4)))
	}
	b.WriteString(exampleHelp(group))
	fmt.Fprintf(&b, "\nFor arguments and flags: %s %s <command> --help\n", program, commandPath(group))
	return b.String()
}

// exampleHelp returns the Examples section for a command or group, or "" if it has none.
func exampleHelp(node *kong.Node) string {
	var b strings.Builder
	for _, e := range examplesFor(commandPath(node)) {
		line := "  " + program + " " + e.args
		if lastFlag := strings.LastIndex(line, " --"); len(line) > helpWidth && lastFlag > 0 {
			line = line[:lastFlag] + " \\\n   " + line[lastFlag:]
		}
		fmt.Fprintf(&b, "  # %s\n%s\n", e.purpose, line)
	}
	if b.Len() == 0 {
		return ""
	}
	return "\nExamples:\n" + b.String()
}

// subcommands returns the children of a node that are not hidden.
func subcommands(node *kong.Node) []*kong.Node {
	return slices.DeleteFunc(slices.Clone(node.Children), func(c *kong.Node) bool { return c.Hidden })
}

// commandPath returns the words that select a command, such as "node drain". Unlike kong's Path it
// leaves out aliases, so the result can be typed.
func commandPath(node *kong.Node) string {
	if node.Parent == nil {
		return ""
	}
	return strings.TrimSpace(commandPath(node.Parent) + " " + node.Name)
}

// usage returns a command's synopsis.
func usage(node *kong.Node) string {
	return program + " " + commandPath(node) + strings.TrimPrefix(node.Summary(), node.Path())
}

// wrap breaks text into lines of at most helpWidth columns, with one prefix for the first line and
// another for the rest.
func wrap(text, first, rest string) string {
	var b strings.Builder
	line, separator := first, ""
	for _, word := range strings.Fields(text) {
		if separator != "" && len(line)+1+len(word) > helpWidth {
			b.WriteString(line + "\n")
			line, separator = rest, ""
		}
		line += separator + word
		separator = " "
	}
	return b.String() + line + "\n"
}

// manualPage returns the page that "help TOPIC" asks for, or "". A topic that is also a command gets the
// command's help instead, and the second result then says how to get the page.
func manualPage(parser *kong.Kong, args []string) (page, hint string) {
	// Every other command takes --state-dir, so people add it here too.
	if len(args) < 2 || args[0] != "help" || len(args) > 2 && !strings.HasPrefix(args[2], "--state-dir") {
		return "", ""
	}
	page = manual.Text(args[1])
	isCommand := func(c *kong.Node) bool { return c.Name == args[1] || slices.Contains(c.Aliases, args[1]) }
	if page != "" && slices.ContainsFunc(parser.Model.Children, isCommand) {
		return "", fmt.Sprintf("\nIn the manual: %s help %s.md\n", program, args[1])
	}
	return page, ""
}

// expandAliases rewrites "help queue" to "queue --help", and "--version" to "version".
func expandAliases(args []string) []string {
	switch {
	case len(args) > 0 && args[0] == "help":
		return append(slices.Clone(args[1:]), "--help")
	case len(args) > 0 && args[0] == "--version":
		return append([]string{"version"}, args[1:]...)
	}
	return args
}

// usageError adds a pointer to the most relevant help to a parse error.
func usageError(parser *kong.Kong, args []string, err error) error {
	text, topic := err.Error(), program
	var node *kong.Node
	if failed, ok := errors.AsType[*kong.ParseError](err); ok && failed.Context != nil {
		node = failed.Context.Selected()
	}
	if len(args) > 1 && args[0] == "help" && (node == nil || node == parser.Model.DefaultCmd) {
		return &exit{exitUsage, fmt.Sprintf("there is no command or manual page called %q%s\nSee %s help topics", args[1], suggestCommand(parser, args[1]), program)}
	}
	// Without a known command, the first argument is either a flag of run or a mistyped command.
	if run := parser.Model.DefaultCmd; run != nil && len(args) > 0 && args[0] != run.Name && (node == nil || node == run) {
		node = run
		if !strings.HasPrefix(args[0], "-") {
			node = nil
			text += suggestCommand(parser, args[0])
		}
	}
	if node != nil {
		topic += " " + commandPath(node)
	}
	return &exit{exitUsage, text + "\nSee " + topic + " --help"}
}

// suggestCommand returns a "did you mean" clause in kong's style, or "" if no command is similar.
func suggestCommand(parser *kong.Kong, word string) string {
	var names []string
	for _, c := range subcommands(parser.Model.Node) {
		names = append(append(names, c.Name), c.Aliases...)
	}
	nearest := config.Nearest(word, names)
	if nearest == "" || config.EditDistance(word, nearest) > 2 {
		return ""
	}
	return fmt.Sprintf(", did you mean %q?", nearest)
}
