package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/internal/trial"
	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/written"
)

// StepCommand is the hidden command that does everything inside the state folder. It runs as the
// service's user with the service's settings, so it sees what the service will see, and the files
// that it writes belong to the service.
const StepCommand = "upgrade-step"

// The arguments of StepCommand.
const (
	StepProbe   = "probe"   // succeeds in every build that can upgrade
	StepCheck   = "check"   // checks that the agent could start
	StepInspect = "inspect" // only reports
	StepBegin   = "begin"   // archives the installed binaries for saved invitations, and begins the trial
	StepRevert  = "revert"  // converts the log back to the legacy format
	StepEnd     = "end"     // ends the trial
)

// StepReport is the output of StepCommand.
type StepReport struct {
	Level   uint32 `json:"level"`  // the workshop's data format; 0 on a GPU-only machine
	Legacy  bool   `json:"legacy"` // the log is in the legacy format
	Gateway bool   `json:"gateway"`
	GPU     bool   `json:"gpu"`
}

// RunStep is the work of StepCommand, apart from StepCheck's, which the caller does first.
func RunStep(name string, cfg *config.Config, installed string) (report StepReport, err error) {
	if name == StepEnd {
		return report, trial.End(cfg.StateDir)
	}
	logDir := filepath.Join(cfg.StateDir, "raft")
	formats, err := consensus.Inspect(logDir, 0)
	if err != nil {
		return report, err
	}
	report = StepReport{Level: formats.Level, Legacy: formats.Legacy, Gateway: cfg.Has(cluster.Gateway), GPU: cfg.Has(cluster.GPU)}
	if name != StepBegin && name != StepRevert {
		return report, nil
	}
	lock, err := consensus.LockFolder(cfg.StateDir) // No agent may be running.
	if err != nil {
		return report, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if name == StepRevert {
		return report, consensus.RevertToLegacy(logDir, cfg.Logger)
	}
	if report.Gateway {
		if err := invite.ArchiveInstalled(cfg.StateDir, installed); err != nil {
			return report, fmt.Errorf("could not archive the installed binary, which existing setup scripts need: %w", err)
		}
	}
	return report, trial.Begin(cfg.StateDir, formats.Level)
}

// step runs StepCommand.
func (u *upgrader) step(ctx context.Context, name string) (report StepReport, err error) {
	account, err := serviceAccount(u.unit.User)
	if err != nil {
		return report, err
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, u.staged, slices.Concat([]string{StepCommand, name, "--installed=" + u.unit.Binary}, u.unit.Args)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = "/", &stdout, &stderr
	cmd.Env = slices.Concat([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + account.home}, u.environ, []string{"COMFYUME_STATE_DIR=" + u.stateDir})
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: account.credential}
	if err := cmd.Run(); err != nil {
		return report, errors.New(cmp.Or(systemd.ExitReason(strings.Split(stderr.String(), "\n")), fmt.Sprintf("could not run the new version as %s: %v", u.unit.User, err)))
	}
	err = decode("the new version's report", stdout.Bytes(), &report)
	return report, err
}

// decode reads JSON from the named source, and explains a failure without the decoder's own words.
func decode(source string, raw []byte, into any) error {
	if err := json.Unmarshal(raw, into); err != nil {
		return fmt.Errorf("could not read %s: %s", source, cluster.MessageOf(written.JSONError(raw, err)))
	}
	return nil
}

type account struct {
	home       string
	credential *syscall.Credential // nil: the current user
}

func serviceAccount(name string) (account, error) {
	if name == strconv.Itoa(os.Geteuid()) {
		return account{home: os.Getenv("HOME")}, nil
	}
	found, err := user.Lookup(name)
	if err != nil {
		if found, err = user.LookupId(name); err != nil {
			return account{}, fmt.Errorf("the service's user %s does not exist", name)
		}
	}
	if found.Uid == strconv.Itoa(os.Geteuid()) {
		return account{home: found.HomeDir}, nil
	}
	groups, err := found.GroupIds()
	if err != nil {
		return account{}, fmt.Errorf("could not list the groups of %s: %w", name, err)
	}
	var ids []uint32
	for _, text := range append([]string{found.Uid, found.Gid}, groups...) {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return account{}, fmt.Errorf("could not read the user and group IDs for %s: %w", name, err)
		}
		ids = append(ids, uint32(id))
	}
	return account{found.HomeDir, &syscall.Credential{Uid: ids[0], Gid: ids[1], Groups: ids[2:]}}, nil
}
