package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/reference"
	"github.com/ahelme/comfyume/agent/options"
)

const referenceDir = "../../deploy/guide/reference/"

const commandsIntro = `# Command reference

Run 'comfyume-agent' with one of the commands below. Add '--help' to any command or subcommand to see what it does, with its flags, aliases and examples.
For the agent's own flags, see the [settings reference](settings.md).

Most commands talk to the agent on the same machine. They find it through its state folder and read its token there,
so run them as the agent's OS user, or as root.

`

const completionGuide = `## Tab completion

Add the line for your shell to its startup file. The path of the binary must not contain spaces.

| Shell | File | Line |
|---|---|---|
| bash | '~/.bashrc' | 'source <(comfyume-agent completion -c bash)' |
| zsh | '~/.zshrc', after 'compinit' | 'source <(comfyume-agent completion -c zsh)' |
| fish | '~/.config/fish/config.fish' | 'comfyume-agent completion -c fish \| source' |

`

// spans turns the 'quoted' words of a raw string, which cannot contain backticks, into code spans.
func spans(text string) string {
	text = strings.ReplaceAll(text, "'", "`")
	return strings.ReplaceAll(text, "agent`s", "agent's")
}

func TestReferenceCommands(t *testing.T) {
	root := testParser(t).Model.Node
	var b strings.Builder
	b.WriteString(spans(commandsIntro))
	var contents [][]string
	for _, task := range tasks() {
		var links []string
		for _, c := range task.commands {
			links = append(links, fmt.Sprintf("[%s](#%s)", c.name, c.name))
		}
		contents = append(contents, []string{task.title, strings.Join(links, ", ")})
	}
	b.WriteString(reference.Table([]string{"Task", "Commands"}, contents))
	b.WriteString("## Global flags\n\n" + flagTable(root))
	var codes [][]string
	for entry := range strings.SplitSeq(exitCodes, ",") {
		codes = append(codes, strings.SplitN(strings.TrimSpace(entry), " ", 2))
	}
	b.WriteString("## Exit codes\n\n" + reference.Table([]string{"Code", "Meaning"}, codes) + spans(completionGuide))
	for _, task := range tasks() {
		b.WriteString("## " + task.title + "\n\n")
		for _, c := range task.commands {
			writeCommand(&b, topLevelCommand(t, root, c.name))
		}
	}
	if err := reference.Check(referenceDir+"commands.md", strings.TrimSpace(b.String())+"\n"); err != nil {
		t.Error(err)
	}
}

func topLevelCommand(t *testing.T, root *kong.Node, name string) *kong.Node {
	t.Helper()
	i := slices.IndexFunc(root.Children, func(n *kong.Node) bool { return n.Name == name })
	if i < 0 {
		t.Fatalf("the overview lists %q, which is not a command", name)
	}
	return root.Children[i]
}

// leafCommands returns a group's visible commands, or the node itself if it is not a group.
func leafCommands(node *kong.Node) (leaves []*kong.Node) {
	if node.Leaf() {
		return []*kong.Node{node}
	}
	for _, child := range subcommands(node) {
		leaves = append(leaves, leafCommands(child)...)
	}
	return leaves
}

func commandSummary(node *kong.Node) string {
	text := reference.Text(node.Help)
	if len(node.Aliases) > 0 {
		text += " Alias: " + reference.Code(node.Aliases...) + "."
	}
	if node.DefaultCmd != nil {
		text += " Without a subcommand, runs " + reference.Code(node.DefaultCmd.Name) + "."
	}
	if slices.ContainsFunc(node.Flags, isSetting) {
		text += " Accepts every [setting](settings.md) that has a flag."
	}
	return text
}

func writeCommand(b *strings.Builder, node *kong.Node) {
	fmt.Fprintf(b, "### %s\n\n%s\n\n", node.Name, commandSummary(node))
	if node.Leaf() {
		return
	}
	var names []string
	for _, leaf := range leafCommands(node) {
		names = append(names, reference.Code(strings.TrimPrefix(commandPath(leaf), node.Name+" ")))
	}
	fmt.Fprintf(b, "Subcommands: %s.\n\n", strings.Join(names, ", "))
}

func flagTable(node *kong.Node) string {
	var rows [][]string
	for _, f := range node.Flags {
		if !f.Hidden && !isSetting(f) {
			rows = append(rows, []string{reference.Code(f.String()), reference.Text(f.Help)})
		}
	}
	return reference.Table([]string{"Flag", "Description"}, rows)
}

const settingsIntro = `# Settings reference

Agent settings apply to one machine and are read when its agent starts. [Workshop settings](#workshop-settings) apply to every
machine and can be changed at any time. If a setting has several sources, the first of these wins:

1. The workshop setting of the same name
2. The flag
3. The environment variable
4. The file passed to '--env-file'
5. The default

'comfyume-agent config show --origin' shows each value and its source. An unknown variable that starts with 'COMFYUME_' is an error.

Write durations as '30s', '5m' or '24h', and sizes as '64MiB' or '10GB'. Separate list items with commas, or repeat the flag.
Turn a switch on with '--dev' and off with '--node-docs=false'.

`

const secretsIntro = `## Secrets

Secrets have no flags, and 'config show' never prints them. Set the variable, or add '_FILE' to its name and set that to the path
of a file containing the secret, such as 'ADMIN_PASSWORD_FILE'. Setting both is an error.

`

const workshopIntro = `## Workshop settings

Change these under Workshop settings on the dashboard, or with 'comfyume-agent config set NAME VALUE'.
'comfyume-agent config set NAME --undo' reverts to the value that the agents were started with.

`

func TestReferenceSettings(t *testing.T) {
	// These defaults depend on the user and the environment, so the page describes them instead.
	variable := map[string]string{
		"state-dir":    spans("'$STATE_DIRECTORY' under systemd; '/var/lib/comfyume' for root; otherwise '$XDG_STATE_HOME/comfyume' or '~/.local/state/comfyume'"),
		"loopback-dir": spans("'$XDG_RUNTIME_DIR/comfyume', or 'comfyume-UID' in the temporary folder"),
	}
	var groups []string
	byGroup := map[string][][]string{}
	var secrets [][]string
	for _, s := range config.Settings() {
		help := reference.Text(s.Help)
		if s.Secret {
			secrets = append(secrets, []string{reference.Code(s.Env), help})
			continue
		}
		if s.Was != "" {
			help += " The old name " + reference.Code("--"+s.Was) + " still works."
		}
		if byGroup[s.Group] == nil {
			groups = append(groups, s.Group)
		}
		byGroup[s.Group] = append(byGroup[s.Group], []string{
			reference.Code("--"+s.Name) + "<br>" + reference.Code(s.Env), string(s.Shape), cmp.Or(variable[s.Name], reference.Code(s.Default)), help,
		})
	}
	secrets = append(secrets,
		[]string{reference.Code("USER_CREDENTIALS_USER001") + " and so on", spans("A participant account as 'NAME:PASSWORD'. Takes precedence over '--htpasswd'.")},
		[]string{reference.Code(config.TokenKey), spans("API token for 'comfyume-agent connect'. The agent ignores it, and it has no '_FILE' form.")},
	)
	page := spans(settingsIntro)
	for _, group := range groups {
		page += "## " + group + "\n\n" + reference.Table([]string{"Flag and variable", "Type", "Default", "Description"}, byGroup[group])
	}
	page += spans(secretsIntro) + reference.Table([]string{"Variable", "Description"}, secrets)
	page += spans(workshopIntro) + reference.Table([]string{"Name", "Dashboard label", "Default", "Description"}, workshopSettings(t))
	if err := reference.Check(referenceDir+"settings.md", strings.TrimSpace(page)+"\n"); err != nil {
		t.Error(err)
	}
}

// workshopSettings lists what config set can change, with the values of an unconfigured server.
func workshopSettings(t *testing.T) (rows [][]string) {
	t.Helper()
	values, err := config.Load(map[string]string{"roles": "gateway,queue"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := values.Config()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range options.New(&cfg, nil).List() {
		if s.Change {
			rows = append(rows, []string{reference.Code(s.Key), s.Title, reference.Code(s.Value), reference.Text(s.Help)})
		}
	}
	if len(rows) == 0 {
		t.Fatal("found no workshop settings")
	}
	return rows
}
