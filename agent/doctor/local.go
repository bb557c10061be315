package doctor

import (
	"context"
	"errors"
	"os"
	"os/user"
	"slices"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/restart"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// ThisMachine is the name in findings that were made without an agent.
const ThisMachine = "this machine"

// AgentState says whether a machine's agent is running.
type AgentState int

// The states.
const (
	NotStarted AgentState = iota // nothing says that it should be running
	Down                         // it should be running, but isn't ready or doesn't respond
	Running
)

// Local is a machine whose agent can't be asked.
type Local struct {
	Config   *config.Config // nil if the settings are invalid or unreadable
	User     string         // the agent's OS user; "" if it is this process's
	Agent    AgentState
	Findings []status.Finding // what is known about the agent and its service
}

// Check examines the machine from this process.
func (l Local) Check(ctx context.Context) status.Checkup {
	found := slices.Clone(l.Findings)
	if l.Config != nil {
		found = append(found, examine(ctx, &patient{Config: l.Config, agent: l.Agent, user: l.User}).findings(ThisMachine, true)...)
		found = append(found, plannedIsolation(l.Config, ThisMachine)...)
	}
	return sum(found, incomplete, machineNotReady)
}

// Alone examines a machine whose agent does not answer, and says why it does not. running means
// that the agent exists, but is not ready.
func Alone(ctx context.Context, cfg *config.Config, why string, running bool) status.Checkup {
	state, kind, advice := NotStarted, condition.ServiceUnreliable, cure.InstallService
	if running {
		state, kind, advice = Down, condition.ServiceDown, cure.RestartAgent
	}
	if failure := restart.LastFailure(cfg.StateDir); failure != "" {
		state, kind, advice, why = NotStarted, condition.ServiceDown, cure.FixStart, "the agent's last start failed: "+failure
	}
	agent := kind.Finding("agent", condition.Args{Node: ThisMachine, Detail: why, Cure: advice.Say()})
	return Local{Config: cfg, Agent: state, Findings: []status.Finding{agent}}.Check(ctx)
}

// With returns an agent's checkup with more findings, and a verdict that includes them.
func With(c status.Checkup, more ...status.Finding) status.Checkup {
	all := slices.Concat(more, c.Findings)
	isWorkshop := slices.ContainsFunc(all, func(f status.Finding) bool {
		return f.Check == condition.CheckRehearsal || f.Code == condition.CourseEnded.Code
	})
	if isWorkshop {
		return sum(all, workshopReady, workshopNotReady, c.NotChecked...)
	}
	return sum(all, machineReady, gpuMachineNotReady)
}

var errNeedsRoot = errors.New("sudo is required")

// agentUsers returns the user that the agent runs as.
func (p *patient) agentUsers() (sandbox.Users, error) {
	if p.user == "" || p.user == currentUser() {
		return sandbox.Users{}, nil
	}
	if os.Geteuid() != 0 {
		return sandbox.Users{}, errNeedsRoot
	}
	users, err := sandbox.FindUsers(p.user)
	if err != nil {
		return users, errors.New("cannot switch to the user " + p.user)
	}
	return users, nil
}

// comfyUIUsers returns the users that the agent starts ComfyUI as.
func (p *patient) comfyUIUsers() (sandbox.Users, error) {
	users, err := p.agentUsers()
	if err != nil || !users.Ours() { // An agent that isn't root starts ComfyUI as itself.
		return users, err
	}
	return sandbox.FindUsers(p.ComfyUIUser)
}

// checkRead opens a file or folder as the agent's user.
func (p *patient) checkRead(path string) error {
	users, err := p.agentUsers()
	if err != nil {
		return err
	}
	return users.CheckRead(path)
}

// userName names the agent's user in a message.
func (p *patient) userName() string {
	if p.user != "" {
		return "the user " + p.user
	}
	if name := currentUser(); name != "" {
		return "the user " + name
	}
	return "this user"
}

func currentUser() string {
	if me, err := user.Current(); err == nil {
		return me.Username
	}
	return ""
}
