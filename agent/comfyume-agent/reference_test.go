package main

import (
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

Run these as 'comfyume-agent COMMAND'. Add '--help' to any command for its flags, aliases and examples,
and '--json' for output that a script can read. The agent's own flags are [settings](settings.md).

Most commands talk to the agent on the same machine. They find it through its state folder and read its token there,
so run them as the agent's OS user, or as root.

`

const completionGuide = `## Tab completion

'comfyume-agent completion' prints the line to add for bash, zsh or fish. In zsh, put it after 'compinit'.
The path of the binary must not contain spaces.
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
	for _, task := range tasks() {
		var rows [][]string
		for _, c := range task.commands {
			subcommands := reference.Code(subcommandNames(topLevelCommand(t, root, c.name))...)
			rows = append(rows, []string{reference.Code(c.name), c.text, subcommands})
		}
		b.WriteString("## " + task.title + "\n\n" + reference.Table([]string{"Command", "Purpose", "Subcommands"}, rows))
	}
	b.WriteString("## Exit codes\n\nThe codes are " + strings.Join(strings.Fields(exitCodes), " ") + ".\n\n" + spans(completionGuide))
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

func subcommandNames(node *kong.Node) (names []string) {
	if node.Leaf() {
		return nil
	}
	for _, leaf := range leafCommands(node) {
		names = append(names, strings.TrimPrefix(commandPath(leaf), node.Name+" "))
	}
	return names
}

const settingsIntro = `# Settings reference

To list every setting with its description, environment variable and default, run:

    comfyume-agent run --help

These settings apply to one machine and are read when its agent starts. [Workshop settings](#workshop-settings) apply to every
machine and can be changed at any time. If a setting has several sources, the first of these wins:

1. The workshop setting of the same name
2. The flag
3. The environment variable
4. The file passed to '--env-file'
5. The default

'comfyume-agent config show --origin' shows each value and its source. An unknown variable that starts with 'COMFYUME_' is an error.

Write [durations and sizes](values.md) with their unit. Separate list items with commas, or repeat the flag.
Turn a switch on with '--dev' and off with '--node-docs=false'.

The state folder ('--state-dir') is '$STATE_DIRECTORY' under systemd and '/var/lib/comfyume' for root. Otherwise it is
'$XDG_STATE_HOME/comfyume' or '~/.local/state/comfyume'.

`

const secretsIntro = `## Secrets

Secrets have no flags, and 'config show' never prints them. Set the variable, or add '_FILE' to its name and set that to the path
of a file containing the secret, such as 'ADMIN_PASSWORD_FILE'. Setting both is an error.

`

const workshopIntro = `## Workshop settings

Change these under **Workshop settings** on the dashboard, which explains each one, or with 'comfyume-agent config set NAME VALUE'.
'comfyume-agent config set NAME --undo' reverts to the value that the agents were started with. A limit of 0 means no limit.

`

func TestReferenceSettings(t *testing.T) {
	var secrets [][]string
	var oldNames []string
	for _, s := range config.Settings() {
		if s.Secret {
			secrets = append(secrets, []string{reference.Code(s.Env), reference.Text(s.Help)})
		} else if s.Was != "" {
			oldNames = append(oldNames, reference.Code("--"+s.Was)+" for "+reference.Code("--"+s.Name))
		}
	}
	secrets = append(secrets,
		[]string{reference.Code("USER_CREDENTIALS_USER001") + " and so on", spans("A participant account as 'NAME:PASSWORD'. Takes precedence over '--htpasswd'.")},
		[]string{reference.Code(config.TokenKey), spans("API token for 'comfyume-agent connect'. The agent ignores it, and it has no '_FILE' form.")},
	)
	page := spans(settingsIntro) + "These aliases are also accepted: " + strings.Join(oldNames, ", ") + ".\n\n"
	page += spans(secretsIntro) + reference.Table([]string{"Variable", "Description"}, secrets)
	page += spans(workshopIntro) + reference.Table([]string{"Name", "Dashboard label", "Default"}, workshopSettings(t))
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
			rows = append(rows, []string{reference.Code(s.Key), s.Title, reference.Code(s.Value)})
		}
	}
	if len(rows) == 0 {
		t.Fatal("found no workshop settings")
	}
	return rows
}
