package main

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/ahelme/comfyume/agent/comfyume-agent/plan"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// testParser returns the real parser, except that it reads no files, prints nothing and never exits.
// Like the real one, it is limited to the command that args begin with.
func testParser(t *testing.T, args ...string) *kong.Kong {
	t.Helper()
	noFile := kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
		target.SetBytes([]byte("contents"))
		_, err := ctx.Scan.PopValue("file")
		return err
	})
	parser, err := newParser(newGrammar(), omitOtherCommands(args), kong.NamedMapper("filecontent", noFile), kong.Writers(io.Discard, io.Discard), kong.Exit(func(int) {}))
	if err != nil {
		t.Fatal(err)
	}
	return parser
}

// invoke runs the program in this process and returns its exit code and all of its output.
func invoke(args ...string) (int, string) {
	var out bytes.Buffer
	status := command(&terminal{args: args, env: []string{"COMP_LINE=" + os.Getenv("COMP_LINE")}, in: strings.NewReader(""), out: &out, err: &out})
	return status, out.String()
}

// helpFor returns the output of "PATH --help", which must fit the terminal's width, apart from
// URLs that are too long to wrap.
func helpFor(t *testing.T, path string) string {
	t.Helper()
	status, text := invoke(append(strings.Fields(path), "--help")...)
	if status != exitOK {
		t.Fatalf("%s --help exited with %d: %s", path, status, text)
	}
	for line := range strings.Lines(text) {
		if len(strings.TrimRight(line, "\n")) > helpWidth && len(strings.Fields(line)) > 1 {
			t.Errorf("%s --help has a line wider than %d columns: %s", path, helpWidth, line)
		}
	}
	return text
}

func TestOverviewFitsOneScreenAndListsEveryCommand(t *testing.T) {
	text := helpFor(t, "")
	if n := strings.Count(text, "\n"); n > 24 {
		t.Errorf("--help has %d lines, want at most 24:\n%s", n, text)
	}
	var got, want []string
	for _, task := range tasks() {
		for _, c := range task.commands {
			got = append(got, c.name)
			if !strings.Contains(text, "  "+c.name+" ") {
				t.Errorf("--help does not list %s", c.name)
			}
		}
	}
	for _, c := range subcommands(testParser(t).Model.Node) {
		want = append(want, c.Name)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("tasks() lists %v, but the commands are %v", got, want)
	}
	if _, viaCommand := invoke("help"); viaCommand != text {
		t.Errorf("help differs from --help:\n%s", viaCommand)
	}
}

func TestEveryCommandHasHelpWithExamples(t *testing.T) {
	race.SkipSlow(t)
	for _, node := range subcommands(testParser(t).Model.Node) {
		text := helpFor(t, node.Name)
		if !strings.Contains(text, "\nExamples:\n") {
			t.Errorf("%s --help has no examples", node.Name)
		}
		for _, child := range subcommands(node) {
			if !strings.Contains(text, "\n  "+child.Name+" ") {
				t.Errorf("%s --help does not list %s", node.Name, child.Name)
			}
			if path := commandPath(child); !strings.HasPrefix(helpFor(t, path), "Usage: "+program+" "+path) {
				t.Errorf("%s --help does not start with its usage", path)
			}
		}
	}
}

func TestExamplesParse(t *testing.T) {
	race.SkipSlow(t)
	for _, e := range examples() {
		args := shellWords(e.args)
		ctx, err := testParser(t, args...).Parse(args)
		if err != nil {
			t.Errorf("%s: %v", e.args, err)
			continue
		}
		if path := commandPath(ctx.Selected()); !slices.Contains(examplesFor(path), e) {
			t.Errorf("%q is missing from %s --help: start it with the command's full name", e.args, path)
		}
	}
}

func TestExamplesWithADomainServeHTTPS(t *testing.T) {
	checked := 0
	for _, e := range examples() {
		if !strings.Contains(e.args, "--domain=") || strings.Contains(e.args, "--gateway-listen=") { // A proxy may hold the certificate.
			continue
		}
		flags := map[string]string{"state-dir": t.TempDir()}
		for _, arg := range shellWords(e.args)[1:] {
			name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
			flags[name] = cmp.Or(value, "true")
		}
		values, err := config.Load(flags, nil)
		if err != nil {
			t.Fatalf("%s: %v", e.args, err)
		}
		if cfg, err := values.Config(); err != nil || !cfg.ServesTLS() {
			t.Errorf("%s doesn't serve HTTPS: %v", e.args, err)
		}
		checked++
	}
	if checked == 0 {
		t.Error("no example sets a domain")
	}
}

func TestRunHelpListsSettingsByGroup(t *testing.T) {
	text := helpFor(t, "run")
	for _, s := range config.Settings() {
		if s.Secret || s.Name == "state-dir" {
			continue
		}
		_, section, _ := strings.Cut(text, "\n"+s.Group+"\n")
		section, _, _ = strings.Cut(section, "\n\n")
		if !strings.Contains(section, "  --"+s.Name) {
			t.Errorf("run --help does not list --%s under %q", s.Name, s.Group)
		}
		// The manual refers to this help for variables and defaults.
		want := "[$" + s.Env
		if s.Default != "" && s.Default != "false" {
			want += ", default " + s.Default
		}
		if !strings.Contains(strings.Join(strings.Fields(section), " "), want+"]") {
			t.Errorf("run --help does not show %s] for --%s", want, s.Name)
		}
	}
}

func TestUsageErrorsPointToTheRelevantHelp(t *testing.T) {
	for args, want := range map[string]string{
		"stattus":           "did you mean \"status\"?\nSee comfyume-agent --help\n",
		"xylophone":         "unexpected argument xylophone\nSee comfyume-agent --help\n",
		"help xylophone":    "called \"xylophone\"\nSee comfyume-agent help topics\n",
		"help stattus":      "did you mean \"status\"?\nSee comfyume-agent help topics\n",
		"--rolls=queue":     "\nSee comfyume-agent run --help\n",
		"queue":             "\nSee comfyume-agent queue --help\n",
		"machine drain":     "\nSee comfyume-agent node drain --help\n",
		"model ls --unusde": "\nSee comfyume-agent model ls --help\n",
	} {
		status, got := invoke(strings.Fields(args)...)
		if status != exitUsage || !strings.HasSuffix(got, want) || strings.Count(got, "\n") != 2 {
			t.Errorf("%s: exit code %d and %q, want %d and two lines ending in %q", args, status, got, exitUsage, want)
		}
	}
}

func TestOldAndNewNamesSelectTheSameCommand(t *testing.T) {
	race.SkipSlow(t)
	for old, current := range map[string]string{
		"node ls": "machine ls", "worker ls": "gpu ls", "raft ls": "replication ls", "node forget x": "node remove x",
		"class say x": "class announce x", "class unsay": "class retract", "class dailies": "class overnight",
		"class look x": "class view x", "class looks": "class view-consent", "model fetch x": "model download x",
		"model keep x": "model backup x", "pack forbid x": "pack block x", "user disable x": "user block x",
	} {
		var paths []string
		for _, args := range []string{old, current} {
			ctx, err := testParser(t).Parse(strings.Fields(args))
			if err != nil {
				t.Fatalf("%s: %v", args, err)
			}
			paths = append(paths, commandPath(ctx.Selected()))
		}
		if paths[0] != paths[1] {
			t.Errorf("%q selects %q, but %q selects %q", old, paths[0], current, paths[1])
		}
	}
	for name, want := range map[string]string{"normal": "free", "instructor-only": "hands-off", "job-limit": "sprint", "sprint": "sprint"} {
		if got := plan.ClassMode(name); got != want {
			t.Errorf("class mode %q is sent as %q, want %q", name, got, want)
		}
	}
}

func TestHelpPrintsTheManualUnlessTheTopicIsACommand(t *testing.T) {
	for topic, want := range map[string]string{
		"recovery":                  "# Recover from a lost server\n",
		"backup.md":                 "# Backup and restore\n",
		"sharing --state-dir=state": "# Sharing and comments\n",
		"topics":                    "To read a page of the manual",
		"backup":                    helpFor(t, "backup") + "\nIn the manual: comfyume-agent help backup.md\n",
		"node drain":                helpFor(t, "node drain"),
		"status":                    helpFor(t, "status"),
	} {
		if status, got := invoke(append([]string{"help"}, strings.Fields(topic)...)...); status != exitOK || !strings.HasPrefix(got, want) {
			t.Errorf("help %s exited with %d: %.300s", topic, status, got)
		}
	}
}

func TestVersionIsAlsoAFlag(t *testing.T) {
	_, want := invoke("version")
	if status, got := invoke("--version"); status != exitOK || got != want || !strings.Contains(got, release) {
		t.Errorf("--version exited with %d and printed %q, want %q", status, got, want)
	}
}
