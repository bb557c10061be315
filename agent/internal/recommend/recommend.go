// Package recommend chooses which GPU to rent for a workshop's templates, estimates how many machines its
// class needs, and recognises an inverted exchange rate. It never refuses the admin's own choice.
package recommend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Note is advice to show beside a field.
type Note struct {
	Text string     `json:"text"`
	Warn bool       `json:"warn,omitempty"`
	Cost jobs.Price `json:"cost,omitzero"` // of what Text suggests
	// Outcome marks the note that says what a class would get. Its Cost is for one machine.
	Outcome bool `json:"outcome,omitempty"`
	// PerMachine is what the time that Text mentions costs for each machine.
	PerMachine status.Sums `json:"per_machine,omitempty"`
	// OutOfMemoryType is set if Text says that a rehearsal showed this GPU type to be too small.
	OutOfMemoryType string `json:"-"`
}

func note(format string, args ...any) Note { return Note{Text: fmt.Sprintf(format, args...)} }

func warning(format string, args ...any) Note {
	return Note{Text: fmt.Sprintf(format, args...), Warn: true}
}

// Workload summarises a class's templates and participants. Sizes are in bytes. The zero value
// assumes a typical class.
type Workload struct {
	templates    []template
	paid         []time.Duration // how long each template that only calls a paid service would hold a GPU
	participants int             // 0 if nobody has been added yet
	planned      int64           // see plannedMachines
	// Display converts the amounts in advice.
	Display  operations.DisplayRate
	hardware *sync.Map // see hardwareOf

	largestModel     int64
	largestTemplate  string // its title
	largestFP8       string // see status.Template
	largestTotal     int64  // of that template's models
	total            int64  // of all templates' models, each counted once
	unknown          int    // models whose size isn't known
	unknownMainModel string // one of them that is likely to be its template's largest
	download         int64  // of the models that a machine without the shared volume downloads
}

// template is what the estimates need to know about one template.
type template struct {
	title, makes string
	size         int64               // of its models
	fp8          bool                // its diffusion model has FP8 weights, judging by the file name
	needsVolume  bool                // one of its models has no other source
	timings      []operations.Timing // of its current version, oldest first
	passed       map[string]int64    // see passedOn
	outOfMemory  map[string]bool     // see memoryResults
}

var (
	diffusionFolders = []string{"checkpoints", "diffusion_models", "unet"}
	// mainFolders hold the models that decide how much memory a template needs.
	mainFolders = append([]string{"text_encoders", "clip"}, diffusionFolders...)
)

// NewWorkload sums up a workshop's participants, its visible templates, and their models and rehearsal timings.
func NewWorkload(v status.View, models []status.Model, ops operations.Table) Workload {
	w, inCourse := Workload{participants: countParticipants(v.People), planned: plannedMachines(ops, v.Now), Display: ops.Ledger.Display}, map[string]bool{}
	w.hardware = &sync.Map{}
	for _, listed := range v.Templates {
		if listed.InCourse() && listed.PaidOnly && len(v.PaidWorkers) == 0 {
			w.paid = append(w.paid, assumedPaidTime(listed.Makes))
		}
		if !listed.InCourse() || listed.PaidOnly { // A paid service needs no models, and is never rehearsed.
			continue
		}
		t := newTemplate(listed, models, ops)
		w.templates, inCourse[listed.Name] = append(w.templates, t), true
		if t.size > w.largestTotal {
			w.largestTemplate, w.largestFP8, w.largestTotal = t.title, listed.FP8File, t.size
		}
	}
	for _, m := range models {
		required := slices.ContainsFunc(m.Templates, func(name string) bool { return inCourse[name] })
		if (required || m.Wanted != 0) && hasSource(m, ops.Renting) {
			w.download += downloadSize(m)
		}
		if required {
			w.addModel(m)
		}
	}
	return w
}

func newTemplate(listed status.Template, models []status.Model, ops operations.Table) template {
	t := template{title: cmp.Or(listed.Title, listed.Name), makes: listed.Makes, passed: passedOn(listed.Name, ops), outOfMemory: memoryResults(listed, ops)}
	for _, m := range models {
		if slices.Contains(m.Templates, listed.Name) {
			t.size += sizeOf(m)
			t.fp8 = t.fp8 || slices.Contains(diffusionFolders, m.Folder) && strings.Contains(strings.ToLower(m.Name), "fp8")
			t.needsVolume = t.needsVolume || !hasSource(m, ops.Renting)
		}
	}
	for _, timing := range ops.Rehearsal.Timings {
		if timing.Template == listed.Name && timing.Version == listed.Version && timing.Warm() > 0 {
			t.timings = append(t.timings, timing)
		}
	}
	return t
}

func (w *Workload) addModel(m status.Model) {
	size := sizeOf(m)
	w.largestModel, w.total = max(w.largestModel, size), w.total+size
	if size == 0 {
		w.unknown++
		if slices.Contains(mainFolders, m.Folder) {
			w.unknownMainModel = cmp.Or(w.unknownMainModel, m.Name)
		}
	}
}

func (w Workload) sizesKnown() bool { return w.total > 0 && w.unknownMainModel == "" }

func sizeOf(m status.Model) int64 {
	size := m.Size
	for _, c := range m.Copies {
		size = cmp.Or(size, c.Size)
	}
	return size
}

// countParticipants leaves out the numbered accounts that nobody has used. One account is a trial, not a class.
func countParticipants(people []status.Person) (n int) {
	for _, p := range people {
		if !p.Instructor && !p.Disabled && (p.IsNamedParticipant() || p.Visited != 0) {
			n++
		}
	}
	if n == 1 {
		return 0
	}
	return n
}

// Each GPU runs its own ComfyUI, so a machine's GPUs don't pool their memory, and they divide its RAM.
func gpuMemory(o status.Offer) int64 { return int64(o.VRAMGB) * typed.GB / int64(max(1, o.GPUs)) }
func ramPerGPU(o status.Offer) int64 { return int64(o.RAMGB) * typed.GB / int64(max(1, o.GPUs)) }

// exceedsRAM is false if the provider didn't say how much RAM the type has.
func exceedsRAM(bytes int64, o status.Offer) bool { return o.RAMGB > 0 && bytes > ramPerGPU(o) }

// usableRAM is roughly what the agent's reserve and ComfyUI's cache headroom leave for models.
func usableRAM(o status.Offer) int64 { return ramPerGPU(o) * 7 / 10 }

func staysLoaded(bytes int64, o status.Offer) bool { return o.RAMGB == 0 || bytes <= usableRAM(o) }

func size(bytes int64) string { return humanize.Bytes(uint64(bytes)) }

func label(o status.Offer) string { return fmt.Sprintf("%d × %s", o.GPUs, o.GPU) }

func perGPU(o status.Offer) string {
	if o.GPUs > 1 {
		return " per GPU"
	}
	return ""
}

func terms(o status.Offer, spot bool) (price jobs.Price, inStock bool) {
	if spot {
		return o.SpotPrice, len(o.SpotStock) > 0
	}
	return o.Price, len(o.Stock) > 0
}

// Shortfall says why a type is unsuitable, or returns "" if the models of known size fit it.
func (w Workload) Shortfall(o status.Offer) string {
	switch {
	case w.hardwareOf(o).unsupported:
		return fmt.Sprintf("%s doesn't support CUDA 13, which ComfyUI's fast kernels need.", label(o))
	case w.largestModel > gpuMemory(o):
		return fmt.Sprintf("%s is probably too small: your largest model is %s, and it has %s of GPU memory%s.%s",
			label(o), size(w.largestModel), size(gpuMemory(o)), perGPU(o), w.suggestFP8())
	case exceedsRAM(w.largestTotal, o):
		return fmt.Sprintf("%s is probably too small: the models for “%s” total %s, and it has %s of RAM%s.%s",
			label(o), w.largestTemplate, size(w.largestTotal), size(ramPerGPU(o)), perGPU(o), w.suggestFP8())
	}
	return ""
}

// suggestFP8 returns a sentence to append to a warning that the largest template doesn't fit, or "".
func (w Workload) suggestFP8() string {
	if w.largestFP8 == "" {
		return ""
	}
	return fmt.Sprintf(" To use less memory, select %s in “%s”, whose note links to it.", w.largestFP8, w.largestTemplate)
}

func (w Workload) whyNothingFits(offers []status.Offer) Note {
	if len(offers) == 0 {
		return warning("Verda's price list isn't available.")
	}
	return warning("No type appears to fit your templates, which need %s of GPU memory and %s of RAM. Try smaller models, or choose a large type and rehearse on it.%s",
		size(w.largestModel), size(w.largestTotal), w.suggestFP8())
}

func (w Workload) unknownSizeNote() Note {
	return warning("The size of %s isn't known yet, so it may not fit. Check its link or token on the Templates page.", w.unknownMainModel)
}

// fitNotes explains how the templates suit a type.
func (w Workload) fitNotes(o status.Offer) []Note {
	switch shortfall := w.Shortfall(o); {
	case shortfall != "":
		return []Note{warning("%s", shortfall)}
	case w.unknownMainModel != "":
		return []Note{w.unknownSizeNote()}
	case w.total == 0:
		return []Note{note("Until you add templates with models, this assumes a video class that needs %s of GPU memory.", size(cautiousGPUMemory))}
	}
	fit := note("Estimated from file sizes: your largest model (%s) fits its %s of GPU memory%s.", size(w.largestModel), size(gpuMemory(o)), perGPU(o))
	if w.unknown > 0 {
		fit.Text += fmt.Sprintf(" This leaves out %s of unknown size.", english.Plural(w.unknown, "model", ""))
	}
	if gpu := specOf(namesOf(o)); !gpu.known() {
		fit.Text += " This GPU's speed is unknown unless you rehearse on it."
	} else if !gpu.fp8 && slices.ContainsFunc(w.templates, func(t template) bool { return t.fp8 }) {
		fit.Text += " It has no FP8 arithmetic, so your FP8 models run more slowly."
	}
	ram := fmt.Sprintf("about %s of RAM%s", size(usableRAM(o)), perGPU(o))
	switch {
	case !staysLoaded(w.largestTotal, o):
		return []Note{fit, warning("“%s” may reload models for every job, because they total %s and %s is usable.%s", w.largestTemplate, size(w.largestTotal), ram, w.suggestFP8())}
	case !staysLoaded(w.total, o):
		return []Note{fit, warning("Switching templates will reload models from disk, because they total %s and %s is usable.", size(w.total), ram)}
	case o.RAMGB > 0:
		fit.Text += fmt.Sprintf(" All your models (%s) should stay loaded in %s.", size(w.total), ram)
	}
	return []Note{fit}
}

// Money writes an amount in the instructor's currency.
func (w Workload) Money(micro int64, currency string) string {
	return status.MoneyAt(micro, currency, w.Display)
}
