package main

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	teach "github.com/ahelme/comfyume/agent/comfyume-agent/classroom"
	"github.com/ahelme/comfyume/agent/comfyume-agent/internal/course"
	"github.com/ahelme/comfyume/agent/comfyume-agent/local"
	"github.com/ahelme/comfyume/agent/comfyume-agent/model"
	"github.com/ahelme/comfyume/agent/comfyume-agent/people"
	"github.com/ahelme/comfyume/agent/comfyume-agent/plan"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/alecthomas/kong"
)

// grammar is the command line. The flags of run, config show and unit are made from
// the one settings table.
type grammar struct {
	StateDir *string       `name:"state-dir" placeholder:"DIR" help:"State folder of the agent to run or connect to. [$$COMFYUME_STATE_DIR]"`
	Addr     string        `placeholder:"HOST:PORT" help:"Address of the running agent. Default: read from its state folder."`
	Timeout  time.Duration `default:"30s" placeholder:"DURATION" help:"How long to wait for the agent to respond. Default: 30s."`
	JSON     bool          `name:"json" help:"Print the output as JSON."`

	Run       runCommand       `cmd:"" default:"withargs" help:"Start the agent. This is the default command. Each setting can be a flag or an environment variable. Secrets, such as ADMIN_PASSWORD and USER_CREDENTIALS_USER001=NAME:PASSWORD, can only be set in the environment or a file."`
	Status    statusCommand    `cmd:"" help:"Show an overview of the machines, GPUs, queue and problems. Exits with code 3 if the workshop is degraded, or 5 if there is no leader."`
	Dashboard dashboardCommand `cmd:"" help:"Open this machine's dashboard, signed in. Works on a standby while the main server is down."`
	Submit    submitCommand    `cmd:"" help:"Queue a workflow on behalf of a user. If a restart holds a paid job, it resumes with that user's Comfy.org key."`
	Connect   local.Command    `cmd:"" help:"Connect apps on this computer to your ComfyUI in the workshop, as if it were running locally."`
	Queue     queueCommands    `cmd:"" help:"View, pause and limit the job queue."`
	Job       jobCommands      `cmd:"" help:"Inspect, cancel, retry and reorder jobs."`
	Class     teach.Commands   `cmd:"" help:"Run a class: announcements, handouts, lessons, raised hands and overnight renders."`
	Course    course.Commands  `cmd:"" help:"Name the course, end and archive it, and restore archived participants."`
	Errors    errorsCommand    `cmd:"" help:"Show a user's recent errors, or look up an error ID, with suggested fixes."`
	Node      nodeCommands     `cmd:"" aliases:"machine" help:"List, add, drain and remove machines."`
	Worker    workerCommands   `cmd:"" aliases:"gpu" help:"Manage GPUs and the ComfyUI process that runs on each one."`
	Model     model.Commands   `cmd:"" help:"List, download, verify and delete models."`
	Pack      plan.Pack        `cmd:"" help:"Review, install and remove node packs (custom nodes), and control their browser scripts."`
	ComfyUI   comfyCommands    `cmd:"" name:"comfyui" help:"Update or roll back ComfyUI on the GPU machines."`
	Doctor    doctorCommand    `cmd:"" help:"Check this machine and the workshop for problems, and suggest fixes. Exits with code 1 if a check fails, or 3 if there are warnings."`
	Rehearse  plan.Rehearse    `cmd:"" help:"Run every template on every GPU machine, and report whether the workshop is ready for class."`
	Timetable plan.Timetable   `cmd:"" help:"Schedule warm-up, class modes and the end of class. Times are in the workshop's time zone."`
	Cost      plan.Cost        `cmd:"" help:"Show costs, and set the budget and machine prices."`
	Rent      plan.Rent        `cmd:"" help:"Rent GPU machines from Verda and delete them."`
	Notify    plan.Notify      `cmd:"" help:"Test notifications."`
	Disk      diskCommand      `cmd:"" help:"Show each machine's disk usage and when its disk is expected to fill up."`
	FreeSpace freeSpaceCommand `cmd:"" name:"free-space" help:"Remove deleted files from every server now, including deleted takes that Undo could still restore."`
	Backup    backupCommands   `cmd:"" help:"Back up and restore the workshop. Run these commands on the server that writes the backups."`
	Import    importCommands   `cmd:"" help:"Import data from another installation."`
	Raft      raftCommands     `cmd:"" aliases:"replication" help:"Inspect and recover the replicated log that stores the workshop's data."`
	User      userCommands     `cmd:"" help:"Manage accounts, sign-in cards and API tokens."`
	Config    configCommands   `cmd:"" help:"Show and change settings."`
	Install   installCommand   `cmd:"" help:"Install the agent as a service (systemd or launchd), start it and check it. Run it again to change settings; any you omit keep their current values. Secrets are read from the environment, a file or a hidden prompt."`
	Unit      unitCommand      `cmd:"" help:"Generate a systemd unit that runs the agent with the given settings."`
	Upgrade   upgradeCommand   `cmd:"" help:"Upgrade this machine's systemd service. Checks the new version first, and rolls back if the service doesn't become healthy. Requires root. If the upgrade is interrupted, run the command again."`
	Version   versionCommand   `cmd:"" help:"Print the version."`

	Completion completionCommand `cmd:"" help:"Set up tab completion for bash, zsh or fish."`

	UpgradeStep upgradeStep `cmd:"" name:"upgrade-step" hidden:"" help:"Run one step of an upgrade as the service's user."`
}

// settingFlags are the flags of the settings table: a pointer to a struct that
// is made from the table, one field per flag.
type settingFlags struct{ kong.Plugins }

func newSettingFlags() settingFlags {
	return settingFlags{kong.Plugins{reflect.New(settingFlagsType()).Interface()}}
}

// settingFlagsType is built once for all the commands that accept settings.
var settingFlagsType = sync.OnceValue(func() reflect.Type {
	var fields []reflect.StructField
	for _, s := range config.Settings() {
		if s.Secret || s.Name == "state-dir" { // state-dir stands at the top: every command has it
			continue
		}
		f := reflect.StructField{Name: fmt.Sprintf("Flag%d", len(fields)), Type: reflect.TypeFor[*string]()}
		switch s.Shape {
		case config.Switch:
			f.Type = reflect.TypeFor[*bool]()
		case config.List:
			f.Type = reflect.TypeFor[[]string]()
		}
		help := s.Help + " [$$" + s.Env
		if s.Default != "" && s.Default != "false" {
			help += ", default " + s.Default
		}
		tag := fmt.Sprintf(`name:%s help:%s group:%s placeholder:%s`, strconv.Quote(s.Name), strconv.Quote(help+"]"), strconv.Quote(s.Group), strconv.Quote(strings.ToUpper(string(s.Shape))))
		if s.Shape == config.Path {
			tag += ` completion-predictor:"file"`
		}
		f.Tag = reflect.StructTag(tag)
		fields = append(fields, f)
		if s.Was != "" {
			f.Name, f.Tag = fmt.Sprintf("Flag%d", len(fields)), reflect.StructTag(fmt.Sprintf(`name:%q hidden:""`, s.Was))
			fields = append(fields, f)
		}
	}
	return reflect.StructOf(fields)
})

// given are the flags that stand on the command line, as text.
func (s settingFlags) given(g *grammar) map[string]string {
	out := map[string]string{}
	if g.StateDir != nil {
		out["state-dir"] = *g.StateDir
	}
	v := reflect.ValueOf(s.Plugins[0]).Elem()
	for i := range v.NumField() {
		name := v.Type().Field(i).Tag.Get("name")
		switch f := v.Field(i).Interface().(type) {
		case *string:
			if f != nil {
				out[name] = *f
			}
		case *bool:
			if f != nil {
				out[name] = strconv.FormatBool(*f)
			}
		case []string:
			if f != nil {
				out[name] = strings.Join(f, ",")
			}
		}
	}
	return out
}

// left is how kong's wish to exit (after --help) travels up to dispatch.
type left int

// newGrammar returns an empty command line, ready to be parsed into.
func newGrammar() *grammar {
	return &grammar{
		Run: runCommand{settingFlags: newSettingFlags()}, Config: configCommands{Show: configShow{settingFlags: newSettingFlags()}},
		Install: installCommand{settingFlags: newSettingFlags()},
		Doctor:  doctorCommand{settingFlags: newSettingFlags()}, Unit: unitCommand{settingFlags: newSettingFlags()}, Worker: newWorkerCommands(),
		Job: jobCommands{Cancel: jobAct{verb: "cancel"}, Retry: jobAct{verb: "retry"}}, Raft: raftCommands{Promote: raftTake{verb: "promote"}, Recover: raftTake{verb: "recover"}},
		UpgradeStep: upgradeStep{settingFlags: newSettingFlags()},
	}
}

// newParser returns the parser for g. Help, completion and the command reference all derive from it.
func newParser(g *grammar, options ...kong.Option) (*kong.Kong, error) {
	return kong.New(g, append([]kong.Option{
		kong.Name(program),
		kong.Help(printHelp),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoAppSummary: true}),
	}, append(valueMappers(), options...)...)...)
}

// dispatch parses the arguments and runs what they ask for.
func dispatch(t *terminal) (err error) {
	g := newGrammar()
	defer func() {
		switch p := recover().(type) {
		case nil:
		case left:
			if p != 0 {
				err = &exit{code: exitUsage}
			}
		default:
			panic(p)
		}
	}()
	var unreached error // it is for people, and kong would put the name of a type before it
	parser, err := newParser(g,
		omitOtherCommands(t.args),
		kong.Writers(t.out, t.err),
		kong.Exit(func(code int) { panic(left(code)) }),
		kong.Bind(t, g),
		kong.BindTo(context.Background(), (*context.Context)(nil)),
		// A command that wants a client has an agent to talk to, one that wants a view has its
		// newest.
		kong.BindSingletonProvider(func() (c *client, _ error) {
			c, unreached = connect(t, g)
			return c, unreached
		}),
		kong.BindSingletonProvider((*client).view),
		kong.BindSingletonProvider((*client).timeZone),
		kong.Bind(local.Terminal{In: t.in, Out: t.out, Token: t.getenv(config.TokenKey)}),
		kong.BindSingletonProvider(func(c *client) teach.Agent { return asked{c} }),
		kong.Bind(model.Progress{Out: t.err}, plan.Talk{Writer: t.err}),
		kong.BindSingletonProvider(func(c *client) plan.Agent { return asked{c} }),
		kong.BindSingletonProvider(func(c *client) model.Agent { return asked{c} }),
		kong.BindSingletonProvider(func(c *client) people.Agent { return asked{c} }),
		kong.BindSingletonProvider(func(c *client) people.Reader { return asked{c} }),
	)
	if err != nil {
		return fmt.Errorf("could not set up the command-line parser: %w", err)
	}
	if completing(t) {
		return printCompletions(parser)
	}
	if page, hint := manualPage(parser, t.args); page != "" {
		_, err = fmt.Fprint(t.out, page)
		return err
	} else if hint != "" {
		defer fmt.Fprint(t.out, hint)
	}
	k, err := parser.Parse(expandAliases(t.args))
	if err != nil {
		return usageError(parser, t.args, err)
	}
	t.json = g.JSON
	err = k.Run() // Kong calls the command's Run method. The default, [runCommand.Run], starts the agent.
	return cmp.Or(unreached, err)
}
