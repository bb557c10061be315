package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/alecthomas/kong"
)

// fragment is a piece of a Markdown document: prose, a code span or a line of a code block.
type fragment struct {
	text        string
	line        int
	span, block bool
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

// fragments splits a document, joining the lines of a code block that end in a backslash.
func fragments(document string) (out []fragment) {
	lines := strings.Split(document, "\n")
	fenced, codeCanStart := false, true
	for i := 0; i < len(lines); i++ {
		text, number := strings.TrimSpace(lines[i]), i+1
		switch {
		case strings.HasPrefix(text, "```"):
			fenced = !fenced
		case text == "":
			codeCanStart = true
		case fenced || codeCanStart && strings.HasPrefix(lines[i], "    "):
			for strings.HasSuffix(text, `\`) && i+1 < len(lines) {
				i++
				text = strings.TrimSuffix(text, `\`) + strings.TrimSpace(lines[i])
			}
			out = append(out, fragment{text: text, line: number, block: true})
		default:
			codeCanStart = strings.HasPrefix(text, "#")
			for _, m := range codeSpan.FindAllStringSubmatch(text, -1) {
				out = append(out, fragment{text: strings.ReplaceAll(m[1], `\|`, "|"), line: number, span: true})
			}
			out = append(out, fragment{text: codeSpan.ReplaceAllString(text, ""), line: number})
		}
	}
	return out
}

// eachFragment visits every Markdown file in the repository.
func eachFragment(t *testing.T, visit func(path string, f fragment)) {
	t.Helper()
	repository := os.DirFS("../..")
	read := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		raw, err := fs.ReadFile(repository, path)
		for _, f := range fragments(string(raw)) {
			visit(path, f)
		}
		return err
	}
	for _, top := range []string{"README.md", "agent", "cluster", "deploy", "roles", "ui"} { // Listing the root would defeat Go's test cache.
		if err := fs.WalkDir(repository, top, read); err != nil {
			t.Fatal(err)
		}
	}
}

var (
	shellWord    = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|[^\s"'|;&<>)])+|\S`)
	shellQuotes  = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
	endOfCommand = regexp.MustCompile(`^(?:[|;&<>)]$|#)`)
)

// shellWords splits arguments as a shell would, up to the first operator or comment.
func shellWords(text string) (words []string) {
	for _, word := range shellWord.FindAllString(strings.ReplaceAll(text, " 2>", " >"), -1) {
		if endOfCommand.MatchString(word) {
			break
		}
		words = append(words, shellQuotes.ReplaceAllString(word, "$1$2"))
	}
	return words
}

var (
	// invocation matches the program's name where a shell would run it, not where it is an argument.
	invocation = regexp.MustCompile(`(?:^|[|;&(]|^\$ |\bsudo (?:-u \S+ )?|ExecStart=)\s*(?:[A-Z_0-9]+=\S+ +)*(?:\./|(?:\S*/)?bin/)?comfyume-agent `)
	// optional matches the parts of a synopsis that can be left out.
	optional = regexp.MustCompile(`\s(?:\[.*\]|\.\.\.|…)`)
	// computed matches <name> in a synopsis, and command substitutions.
	computed = regexp.MustCompile(`<[a-z-]+>|\$\([^()]*\)`)
	// placeholder matches an upper-case word or a variable, alone or as a flag's value.
	placeholder = regexp.MustCompile(`^(--[a-z0-9-]+=)?\$?[A-Z][A-Z0-9_:/.,-]*$`)
)

// commandLines returns the arguments of each comfyume-agent command in a piece of code.
func commandLines(code string) (out [][]string) {
	for _, at := range invocation.FindAllStringIndex(code, -1) {
		args := optional.ReplaceAllString(" "+code[at[1]:], "")
		out = append(out, shellWords(computed.ReplaceAllString(args, "VALUE")))
	}
	return out
}

// checkCommandLine parses documented arguments with the real grammar. A code span may merely name a
// command or flag, so only code blocks must have all required arguments.
func checkCommandLine(t *testing.T, shared *kong.Kong, args []string, complete bool) (err error) {
	t.Helper()
	if page, _ := manualPage(shared, args); page != "" || slices.Equal(args, []string{"help", "TOPIC"}) || slices.Equal(args, []string{"help", "PAGE"}) {
		return nil
	}
	args = expandAliases(args)
	// A placeholder can stand for a word, a number or a duration, so try one of each.
	for _, value := range []string{"$0", "${1}1", "${1}0"} {
		filled := make([]string, len(args))
		for i, arg := range args {
			filled[i] = placeholder.ReplaceAllString(arg, value)
		}
		var ctx *kong.Context
		if ctx, err = kong.Trace(shared, filled); err != nil {
			return err
		}
		err = ctx.Error
		if err == nil && complete && !slices.Contains(args, "--help") {
			_, err = testParser(t, filled...).Parse(filled) // a used parser remembers which required flags were set
		}
		if err == nil || !complete && strings.Contains(err.Error(), `"EOL"`) || isCommandPlaceholder(ctx.Selected(), args) {
			return nil
		}
	}
	return err
}

// isCommandPlaceholder reports whether args has a placeholder in place of a command's name.
func isCommandPlaceholder(selected *kong.Node, args []string) bool {
	depth := 0
	if selected != nil && !selected.Leaf() {
		depth = len(strings.Fields(commandPath(selected)))
	}
	return depth < len(args) && !strings.HasPrefix(args[depth], "-") && placeholder.MatchString(args[depth])
}

func TestDocumentedCommandsParse(t *testing.T) {
	race.SkipSlow(t)
	parser, checked := testParser(t), 0
	eachFragment(t, func(path string, f fragment) {
		if !f.span && !f.block {
			return
		}
		for _, args := range commandLines(f.text) {
			checked++
			if err := checkCommandLine(t, parser, args, f.block); err != nil {
				t.Errorf("%s:%d: %s: %v", path, f.line, f.text, err)
			}
		}
	})
	if checked < 60 {
		t.Errorf("found only %d commands in the documents", checked)
	}
}

func TestDocumentCheckFindsMistakes(t *testing.T) {
	parser := testParser(t)
	for document, valid := range map[string]bool{
		"Run `comfyume-agent node drain` first.":                                    true,
		"Use `comfyume-agent --env-file`.":                                          true,
		"See `comfyume-agent COMMAND --help`.":                                      true,
		"    comfyume-agent queue quota USER --queued N | less # --nope":            true,
		"    comfyume-agent user link NAME --ttl=DURATION > links.txt":              true,
		"    comfyume-agent user add --file missing.txt":                            true,
		"Run `comfyume-agent node drian`.":                                          false,
		"Run `comfyume-agent queue ls --undo`.":                                     false,
		"    comfyume-agent node drain":                                             false,
		"    comfyume-agent queue quota --queued N --runing 1":                      false,
		"```\nA=b bin/comfyume-agent --dev \\\n  --rolls=gpu\n```":                  false,
		"    cd /tmp && sudo comfyume-agent class announce \"a | b\" --too=user001": false,
	} {
		var errs []error
		for _, f := range fragments(document) {
			for _, args := range commandLines(f.text) {
				errs = append(errs, checkCommandLine(t, parser, args, f.block))
			}
		}
		if len(errs) != 1 || (errs[0] == nil) != valid {
			t.Errorf("%q: got %v, want one command with valid = %t", document, errs, valid)
		}
	}
}

// foreignFlags matches text whose flags are not ours: another program's command, up to the next
// shell operator, and the value of --comfyui-args.
var foreignFlags = regexp.MustCompile(`(?:^|[\s/(])(?:apt-get|curl|docker|dpkg|git|go|journalctl|pip|python3?|rsync|ssh|systemctl|tailscale|tar|tsc|useradd)\s[^|;&]*` +
	`|comfyui-args[= ](?:"[^"]*"|'[^']*'|\S+)`)

// TestDocumentsNameRealFlags checks every --flag in the documents, including those in prose.
func TestDocumentsNameRealFlags(t *testing.T) {
	race.SkipSlow(t)
	known := map[string]bool{"cpu": true, "preview-method": true, "max-upload-size": true, "cache-ram": true, "disable-dynamic-vram": true, "disable-comfy-compiler": true} // ComfyUI's
	var collect func(*kong.Node)
	collect = func(node *kong.Node) {
		for _, f := range node.Flags {
			known[f.Name] = true
		}
		for _, child := range node.Children {
			collect(child)
		}
	}
	collect(testParser(t).Model.Node)
	flagName := regexp.MustCompile(`(?:^|[^\w-])--([a-z][a-z0-9-]*)`)
	eachFragment(t, func(path string, f fragment) {
		text := f.text
		if f.span || f.block {
			text = foreignFlags.ReplaceAllStringFunc(text, func(match string) string {
				if strings.HasPrefix(match, "comfyui-args") {
					return "comfyui-args"
				}
				return ""
			})
		}
		for _, m := range flagName.FindAllStringSubmatch(text, -1) {
			if !known[m[1]] {
				t.Errorf("%s:%d: no command has the flag --%s (if it is another program's, add that to foreignFlags)", path, f.line, m[1])
			}
		}
	})
}
