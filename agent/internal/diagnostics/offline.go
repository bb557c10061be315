package diagnostics

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/status"
)

// savedFile, in the state folder, holds the machine's last report for when its agent is not running.
const savedFile = "last-diagnostics.json"

// Save writes this machine's report to the state folder.
func (s *Service) Save() error {
	m, err := s.ownMachine(s.fullScrubber(nil))
	if err != nil {
		return err
	}
	raw, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode diagnostics: %w", err)
	}
	return folder.Write(filepath.Join(s.cfg.StateDir, savedFile), raw)
}

// load refuses a symbolic link, because root may be reading a folder that belongs to the service's user.
func load(stateDir string) (m Machine, err error) {
	file, err := os.OpenFile(filepath.Join(stateDir, savedFile), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return m, err
	}
	err = json.NewDecoder(io.LimitReader(file, 2*maxMachineBytes)).Decode(&m)
	return m, errors.Join(err, file.Close())
}

// Offline makes a file without an agent, from doctor's findings and the report that the agent last
// saved. cfg is nil if the settings are invalid.
func Offline(stateDir, version string, cfg *config.Config, checkup status.Checkup) (File, error) {
	f := newFile()
	f.Notes = []string{"The agent did not provide a file, so this one only covers this machine."}
	f.Machines = []Machine{describeMachine(doctor.ThisMachine, version, cfg)}
	// An agent that is too old to provide a file may have provided findings, which can name people.
	f.Checks = describeFindings(slices.DeleteFunc(slices.Clone(checkup.Findings), func(f status.Finding) bool { return f.Node != doctor.ThisMachine }))
	if saved, err := load(stateDir); err != nil {
		f.Notes = append(f.Notes, "The agent's last report could not be read: "+summarise(err.Error()))
	} else {
		saved.State = "last report"
		f.Machines = append(f.Machines, saved)
	}
	var scrub scrubber
	if cfg != nil {
		scrub.addSettings(cfg)
	}
	return scrubbed(&scrub, f)
}

// AddServiceCheck adds what only the command line can find out: the state of the system service.
// Details are left out, because the workshop's names cannot be removed from them here.
func (f *File) AddServiceCheck(checkup status.Checkup) {
	if i := slices.IndexFunc(checkup.Findings, func(f status.Finding) bool { return f.Check == "service" }); i >= 0 {
		finding := checkup.Findings[i]
		f.Checks = append(f.Checks, Check{Check: finding.Check, Level: string(finding.Level), Text: withoutDetails(finding.What)})
	}
}
