package main

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	teach "github.com/ahelme/comfyume/agent/comfyume-agent/classroom"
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
	StateDir *string       `name:"state-dir" placeholder:"DIR" help:"State folder of the agent to run or to talk to. [$$COMFYUME_STATE_DIR]"`
	Addr     string        `placeholder:"HOST:PORT" help:"Address of the running agent's site. Default: read from its state folder."`
	Timeout  time.Duration `default:"30s" help:"How long to wait for a running agent's answer."`
	JSON     bool          `name:"json" help:"Answer as JSON."`

	Run       runCommand     `cmd:"" default:"withargs" help:"Run the agent. This is what happens without a command."`
	Status    statusCommand  `cmd:"" help:"Show leader, nodes, workers and queue on one screen."`
	Submit    submitCommand  `cmd:"" help:"Queue a workflow for a user, as their own page would."`
	Connect   local.Command  `cmd:"" help:"Give programs on this machine your ComfyUI of a workshop, at an address like that of a ComfyUI of your own."`
	Queue     queueCommands  `cmd:"" help:"The queue."`
	Job       jobCommands    `cmd:"" help:"One job."`
	Class     teach.Commands `cmd:"" help:"What you say and hand out to the class, lessons, and hands."`
	Errors    errorsCommand  `cmd:"" help:"What went wrong for a user, or what an error id is about, and what to do."`
	Node      nodeCommands   `cmd:"" help:"The machines."`
	Worker    workerCommands `cmd:"" help:"The ComfyUIs on the machines."`
	Model     model.Commands `cmd:"" help:"Model files: what there is, fetching, verifying."`
	Pack      plan.Pack      `cmd:"" help:"Packs of custom nodes: what was asked for, environments, scripts for pages."`
	ComfyUI   comfyCommands  `cmd:"" name:"comfyui" help:"The version of ComfyUI that machines install."`
	Doctor    doctorCommand  `cmd:"" help:"Say what is wrong with this machine and the workshop, and the cure. Exits with 1 on a fault, 3 on a warning."`
	Rehearse  plan.Rehearse  `cmd:"" help:"Run every template on every GPU machine, and say whether the class can begin."`
	Timetable plan.Timetable `cmd:"" help:"What happens by the clock."`
	Cost      plan.Cost      `cmd:"" help:"What machines cost, and the budget."`
	Notify    plan.Notify    `cmd:"" help:"Messages for who is not looking."`
	Disk      diskCommand    `cmd:"" help:"The machines' disks: how full, until when, and what is kept there."`
	Backup    backupCommands `cmd:"" help:"Backups of the whole workshop, on the node that was started with --backup-to."`
	Import    importCommands `cmd:"" help:"Import from another installation."`
	Raft      raftCommands   `cmd:"" help:"The replicated log that holds the workshop's data."`
	User      userCommands   `cmd:"" help:"Who may sign in."`
	Config    configCommands `cmd:"" help:"The settings."`
	Unit      unitCommand    `cmd:"" help:"Print the systemd unit of a node with these settings."`
	Version   versionCommand `cmd:"" help:"Print the version of this build."`
}

// settingFlags are the flags of the settings table: a pointer to a struct that
// is made from the table, one field per flag.
type settingFlags struct{ kong.Plugins }

func newSettingFlags() settingFlags {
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
		if s.Default != "" && s.Shape != config.Switch {
			help += ", default " + s.Default
		}
		tag := fmt.Sprintf(`name:%s help:%s group:%s placeholder:%s`, strconv.Quote(s.Name), strconv.Quote(help+"]"), strconv.Quote(s.Group), strconv.Quote(strings.ToUpper(string(s.Shape))))
		f.Tag = reflect.StructTag(tag)
		fields = append(fields, f)
		if s.Was != "" {
			f.Name, f.Tag = fmt.Sprintf("Flag%d", len(fields)), reflect.StructTag(fmt.Sprintf(`name:%q hidden:""`, s.Was))
			fields = append(fields, f)
		}
	}
	return settingFlags{kong.Plugins{reflect.New(reflect.StructOf(fields)).Interface()}}
}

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

// dispatch parses the arguments and runs what they ask for.
func dispatch(t *terminal) (err error) {
	g := &grammar{
		Run: runCommand{settingFlags: newSettingFlags()}, Config: configCommands{Show: configShow{settingFlags: newSettingFlags()}},
		Doctor: doctorCommand{newSettingFlags()}, Unit: unitCommand{settingFlags: newSettingFlags()}, Worker: newWorkerCommands(),
		Job: jobCommands{Cancel: jobAct{verb: "cancel"}, Retry: jobAct{verb: "retry"}}, Raft: raftCommands{Promote: raftTake{verb: "promote"}, Recover: raftTake{verb: "recover"}},
	}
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
	parser, err := kong.New(g,
		kong.Name("comfyume-agent"),
		kong.Description("One program turns a few machines into a ComfyUI workshop. Try it here: comfyume-agent --dev\n\n"+
			"Every setting is a flag or an environment key; secrets (ADMIN_PASSWORD, USER_CREDENTIALS_USER001=NAME:PASSWORD) come by environment or file only. "+
			"Exit codes: 0 OK, 1 failed, 2 wrong usage, 3 degraded, 4 no agent answers, 5 no leader, 10 not found."),
		kong.Writers(t.out, t.err),
		kong.Exit(func(code int) { panic(left(code)) }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
		kong.UsageOnError(),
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
	)
	if err != nil {
		return fmt.Errorf("build the command line: %w", err)
	}
	k, err := parser.Parse(t.args)
	if err != nil {
		return &exit{exitUsage, err.Error() + "\nSee comfyume-agent --help"}
	}
	t.json = g.JSON
	err = k.Run()
	return cmp.Or(unreached, err)
}
