package diagnostics

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/host"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// plainSettings are the text settings whose values are shown. Switches, numbers, durations and sizes always are.
var plainSettings = wordSet(`roles network voter raft-profile frontend-version comfyui-version comfyui-memory gpu-price log-level log-format`)

// describeMachine returns what is known without a running agent. cfg may be nil.
func describeMachine(name, version string, cfg *config.Config) Machine {
	system, _, release, _ := host.PlatformInformation() // whatever cannot be read stays empty
	kernel, _ := host.KernelVersion()
	platform := []string{runtime.GOOS + "/" + runtime.GOARCH, system, release, "kernel", kernel, runtime.Version()}
	m := Machine{Name: name, Agent: version, Platform: strings.Join(platform, " "), Collected: stamp(time.Now()), Settings: map[string]string{}}
	if cfg == nil {
		return m
	}
	m.Roles = cfg.Roles
	plain := maps.Clone(plainSettings)
	for _, s := range config.Settings() {
		plain[s.Name] = !s.Secret && (plain[s.Name] || slices.Contains([]config.Shape{config.Switch, config.Number, config.Duration, config.Size}, s.Shape))
	}
	for _, s := range cfg.Shown {
		show, known := plain[s.Name] // participants' credentials are listed under their names
		switch {
		case !known || s.Origin == config.FromDefault:
		case show:
			m.Settings[s.Name] = s.Value
		default:
			m.Settings[s.Name] = "(set)"
		}
	}
	return m
}

func (m *Machine) addGPUs(fleet *gpus.Fleet) {
	for _, w := range fleet.Rows() {
		m.GPUs = append(m.GPUs, GPU{
			Worker: string(w.ID), State: w.State, Device: w.Device, VRAM: w.VRAM, ComfyUI: w.ComfyUI, Starts: w.Starts,
			Isolation: string(w.Isolation), Problem: summarise(w.Detail),
		})
	}
	for _, printed := range fleet.PublicOutput() {
		out := Output{Worker: string(printed.Worker)}
		for _, line := range printed.Lines {
			out.Lines = append(out.Lines, time.UnixMilli(line.At).UTC().Format(time.TimeOnly)+" "+line.Text)
		}
		m.ComfyUI = append(m.ComfyUI, out)
	}
}

func (m *Machine) addReport(r operations.Report) {
	lock := r.Installed.Lock
	m.Software = Software{ComfyUI: cmp.Or(r.Installed.Version, r.Version), Commit: r.Installed.Commit, Platform: lock.Platform, Libraries: lock.Libraries}
	for _, key := range slices.Sorted(maps.Keys(r.Tasks)) {
		progress := r.Tasks[key]
		task := Task{Name: key, Phase: string(progress.Phase), Failed: progress.Failed}
		if progress.Failed && progress.Phase != operations.Starting { // ComfyUI's last lines can be from a job
			task.Lines = progress.Lines
		}
		m.Software.Tasks = append(m.Software.Tasks, task)
	}
	for _, c := range r.GPUChecks {
		m.GPUChecks = append(m.GPUChecks, GPUCheck{
			Worker: c.Worker, State: string(c.State), Device: c.Device, Cause: c.Cause, Warning: c.Warning, Lines: c.Lines, FastKernels: string(c.FastKernels),
		})
	}
}

func describeRented(r operations.Rented) Rented {
	out := Rented{
		Name: r.Name, Stage: string(r.Stage), Reason: string(r.Reason), Type: r.Type, Location: r.Location, Spot: r.Spot, Adopted: r.Adopted,
		Requested: stampMillis(r.Requested), Joined: stampMillis(r.Joined), Ready: stampMillis(r.Ready), Released: stampMillis(r.Released),
		Failure: r.Failure,
	}
	// Once a machine has run jobs, only the lines of a GPU check are known not to come from one.
	if r.Log != "" && (r.Ready == 0 || r.Reason == operations.ReleasedGPUCheck) {
		out.Log = strings.Split(r.Log, "\n")
	}
	return out
}

// plainChecks are about the machines and their settings, so their findings are shown in full.
var plainChecks = wordSet(`agent service settings server version disk tailnet clock ports certificate DNS driver VRAM share
	isolation wake GPUs templates backups renting`)

func describeFindings(findings []status.Finding) (out []Check) {
	for _, f := range findings {
		c := Check{Check: f.Check, Machine: f.Node, Level: string(f.Level), Text: f.What}
		if f.Check == "quotas" { // it lists people
			c.Text = withheld
		} else if !plainChecks[f.Check] {
			c.Text = withoutDetails(f.What)
		}
		out = append(out, c)
	}
	return out
}

// withoutDetails cuts a finding where it may begin to quote a job's error or a file name.
func withoutDetails(text string) string {
	if i := strings.IndexAny(text, `:;"“`); i >= 0 {
		return strings.TrimSpace(text[:i] + " " + summarise(text[i:]))
	}
	return text
}
