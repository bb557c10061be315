package policy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// MaxForecast is for how many jobs turns are worked out one by one.
const MaxForecast = 500

// Forecast is what is expected of everything that waits, as of Now.
type Forecast struct {
	Now  int64     `json:"now"`
	Told []Told    `json:"told"` // in the order of turns, at most MaxForecast
	Last jobs.Turn `json:"last"` // of those that will begin
	Pace int64     `json:"pace"` // milliseconds between two starts, for those behind
	Ends []End     `json:"ends,omitempty"`
	// NextStart is when a new job would start, 0 = no estimate. The scheduler adds it after Look.
	NextStart int64 `json:"next_start,omitempty"`
	// Awaited lists the models that jobs are waiting for, by index in Told. The scheduler adds it, for the leader only.
	Awaited map[int][]string `json:"-"`
}

// End is when a running job is expected to be done. Those of which nothing is known, and
// those that should be done by now, have none.
type End struct {
	Job jobs.ID `json:"job"`
	At  int64   `json:"at"`
}

// Told is the turn of one job.
type Told struct {
	Job jobs.ID `json:"job"`
	jobs.Turn
	Obstacle Obstacle `json:"obstacle,omitzero"`
}

// Turns of the jobs that wait, by id.
func (f *Forecast) Turns() map[jobs.ID]jobs.Turn {
	out := make(map[jobs.ID]jobs.Turn, len(f.Told))
	for _, t := range f.Told {
		out[t.Job] = t.Turn
	}
	return out
}

// Turn of a job that waits. Behind the first MaxForecast it goes by place, at the
// pace of those before.
func (f *Forecast) Turn(t *jobs.Table, id jobs.ID) (jobs.Turn, bool) {
	known := f.Turns()
	if turn, ok := known[id]; ok {
		return turn, true
	}
	j, ok := t.Job(id)
	if !ok || j.State != jobs.Pending || len(f.Told) < MaxForecast {
		return jobs.Turn{}, false
	}
	turn := jobs.Turn{Position: len(f.Told), Run: unknownRun, Reason: "many jobs ahead"}
	t.Waiting(func(o *jobs.Job) bool {
		if _, before := known[o.ID]; !before {
			turn.Position++
		}
		return o.ID != id
	})
	if f.Last.Start > 0 {
		turn.Start = f.Last.Start + int64(turn.Position-f.Last.Position)*f.Pace
	}
	return turn, true
}

// tell adds a turn. The lists that are walked hold a job once.
func (f *Forecast) tell(id jobs.ID, t jobs.Turn) { f.Told = append(f.Told, Told{Job: id, Turn: t}) }

// Look works out what will happen if the class keeps working at its current pace. What is held up
// keeps the place that it will have when it goes on.
func Look(v View) *Forecast {
	r := newRound(&v)
	r.deriveBounds() // held jobs are placed with the same bounds as the others
	f := play(v, r.bounds)
	if !slices.ContainsFunc(f.Told, func(t Told) bool { return t.Start == 0 }) {
		return f
	}
	known, all := make(map[jobs.ID]Told, len(f.Told)), gpus(v.workers())
	for _, t := range f.Told {
		known[t.Job] = t
	}
	f.Told = play(v.free(), r.bounds).Told
	for i := range f.Told {
		t := &f.Told[i]
		told, ok := known[t.Job]
		if !ok { // it is behind the first MaxForecast as things are
			j, _ := v.Jobs.Job(t.Job)
			why, obstacle := r.held(&j, all)
			told = Told{Turn: jobs.Turn{Run: t.Run, Reason: cmp.Or(why, "many jobs ahead")}, Obstacle: obstacle}
		}
		t.Turn, t.Position, t.Obstacle = told.Turn, i+1, told.Obstacle
		if t.Start > 0 && t.Start >= f.Last.Start {
			f.Last = t.Turn
		}
	}
	return f
}

// free is the view with nothing that people hold up, and with a GPU if none is there.
func (v View) free() View {
	v.Paused, v.Draining, v.Limits = Pause{}, nil, nil
	if v.Class.Mode != Demo {
		v.Class = Class{}
	}
	if all := v.workers(); len(gpus(all)) == 0 {
		v.Idle = append(slices.Clone(v.Idle), jobs.Claim{Worker: "a GPU", PaidWorkers: all})
	}
	return v
}

func (v *View) workers() []jobs.Claim { return slices.Concat(v.Idle, v.Busy, v.Soon) }

// gpus leaves out the workers that are reserved for paid services.
func gpus(all []jobs.Claim) []jobs.Claim {
	return slices.DeleteFunc(slices.Clone(all), func(c jobs.Claim) bool { return c.PaidOnly })
}

// play lets the workers take what the policy gives them, one after the other.
func play(v View, b Bounds) *Forecast {
	f := &Forecast{Now: v.Now}
	passed := map[jobs.ID]int64{}
	for id, at := range v.Passed {
		passed[id] = at
	}
	v.Passed = passed
	r := newRound(&v)
	r.bounds = b
	pool := append(slices.Clone(r.idle), r.busy...)
	r.begun(f)
	r.givenNow(f)
	r.collect()
	r.predictFollowUps()
	for len(f.Told) < MaxForecast && len(pool) > 0 {
		at := earliest(r, pool)
		c := r.offer(pool, at, f.Now)
		h := r.firstWithFollowUps(func(h *head) bool { return r.keeps(h.person, h.job) == "" && r.may(c, h.job) })
		if h == nil {
			pool = slices.Delete(pool, at, at+1)
			continue
		}
		if r.postpone(c, h.job) {
			continue
		}
		if r.view.Mode == Fair {
			h = r.instead(h, passed)
		}
		if !h.predicted {
			r.foretell(f, h, c)
		}
		r.give(h, 0)
		r.followUp(h.job, c.Worker)
		h.untold(r)
	}
	r.stuck(f)
	return f
}

// offer makes pool[at] the only idle worker and advances the simulated clock to when that worker
// is free, or to notBefore if that is later.
func (r *round) offer(pool []jobs.Claim, at int, notBefore int64) jobs.Claim {
	c := pool[at]
	r.view.Now = max(notBefore, r.freeAt[c.Worker])
	r.idle, r.busy = []jobs.Claim{c}, slices.Delete(slices.Clone(pool), at, at+1)
	return c
}

func earliest(r *round, pool []jobs.Claim) int {
	best := 0
	for i, c := range pool {
		if r.freeAt[c.Worker] < r.freeAt[pool[best].Worker] {
			best = i
		}
	}
	return best
}

// instead is who goes before h on the one idle worker, h if nobody does.
func (r *round) instead(h *head, passed map[jobs.ID]int64) *head {
	r.passed = r.passed[:0]
	h, _ = r.warmer(h, 0)
	for _, id := range r.passed {
		if _, known := passed[id]; !known {
			passed[id] = r.view.Now
		}
	}
	return h
}

// begun enters what workers hold already and when they will be free.
func (r *round) begun(f *Forecast) {
	r.charged = true
	r.chargeRunning()
	for _, j := range r.view.Jobs.Active() {
		if j.Started > 0 && j.GpuDone == 0 && len(r.view.Jobs.Runs(j.Form)) > 0 {
			run, load := r.view.expect(&j, j.Worker, r.view.Jobs.Cold(j.ID))
			if at := j.Started + load + run; at > f.Now {
				f.Ends = append(f.Ends, End{j.ID, at})
			}
		}
		if j.State == jobs.Assigned {
			run, load := r.expectNext(&j, j.Worker, j.LoadKey())
			start, when := max(f.Now+second, r.freeAt[j.Worker]-load-run), "About to start."
			if wait := start - f.Now; wait > second { // assigned behind a job that is still running
				when = fmt.Sprintf("Starts in about %s.", roughly(wait))
			}
			reason := fmt.Sprintf("Next on %s. %s", r.view.WorkerName(j.Worker), when)
			f.tell(j.ID, jobs.Turn{Position: len(f.Told) + 1, Start: start, Load: load, Run: run, Worker: j.Worker, Reason: reason})
		}
		if load := j.LoadKey(); load != "" {
			r.loaded[j.Worker] = load
		}
	}
}

const second = 1000

// givenNow is what the idle workers get at once.
func (r *round) givenNow(f *Forecast) {
	r.expected = func(h *head, c jobs.Claim) { r.foretell(f, h, c) }
	r.run()
	r.expected, r.heads = nil, nil
}

// collect enters every lane, whoever can have its jobs.
func (r *round) collect() {
	r.deriveBounds()
	r.view.Jobs.Lanes(func(l *jobs.Lane) {
		p := r.person(l.User)
		h := &head{person: p, load: l.LoadKey(), next: l.Walk()}
		if h.untold(r); h.job != nil {
			r.heads = append(r.heads, h)
		}
	})
}

// untold goes on to the lane's next job that has not been given: behind one that
// has to pause there can be others that have.
func (h *head) untold(r *round) {
	for h.job = h.next(); h.job != nil && r.given[h.job.ID]; {
		h.job = h.next()
	}
}

// foretell notes the turn of h's job on c.
func (r *round) foretell(f *Forecast, h *head, c jobs.Claim) {
	j, at := h.job, r.view.Now
	run, load := r.expectNext(j, c.Worker, h.load)
	t := jobs.Turn{Position: len(f.Told) + 1, Start: max(at, j.NotBefore, f.Now+second), Load: load, Run: run, Worker: c.Worker}
	t.Reason = r.why(t, j, c, at-f.Now)
	f.tell(j.ID, t)
	f.Last, f.Pace = t, (t.Start-f.Now)/int64(t.Position)
}

// why explains the wait of a job that has a turn.
func (r *round) why(t jobs.Turn, j *jobs.Job, c jobs.Claim, wait int64) string {
	if j.NotBefore > r.view.Now {
		return "the last attempt was interrupted; retrying shortly"
	}
	gpu := r.view.WorkerName(c.Worker)
	var text string
	switch ahead, memory := t.Position-1, r.vram.reason(j, wait); {
	case memory != "":
		text = memory
	case wait <= 0:
		text = fmt.Sprintf("Starting now on %s.", gpu)
	case ahead == 0:
		text = fmt.Sprintf("Next on %s. Starts in about %s.", gpu, roughly(wait))
	case ahead == 1:
		text = fmt.Sprintf("1 job ahead. Starts in about %s.", roughly(wait))
	default:
		text = fmt.Sprintf("%d jobs ahead. Starts in about %s.", ahead, roughly(wait))
	}
	if t.Load > 0 {
		text += fmt.Sprintf(" %s will then need to load %s (about %s).", gpu, names(ModelLabels(j.Models)), roughly(t.Load))
	}
	return text
}

// roughly is a time as one says it.
func roughly(ms int64) string {
	switch d := time.Duration(ms) * time.Millisecond; {
	case d < 90*time.Second:
		return fmt.Sprintf("%d s", max(1, int(d.Round(time.Second).Seconds())))
	case d < 90*time.Minute:
		return fmt.Sprintf("%d min", int(d.Round(time.Minute).Minutes()))
	default:
		return fmt.Sprintf("%.1f h", d.Hours())
	}
}

// stuck says of what has no turn why it has none.
func (r *round) stuck(f *Forecast) {
	known := f.Turns()
	all := gpus(r.view.workers())
	r.view.Jobs.Waiting(func(j *jobs.Job) bool {
		if _, told := known[j.ID]; !told && len(f.Told) < MaxForecast {
			run, _ := r.view.expect(j, "", false)
			why, obstacle := r.lacks(j, all)
			f.Told = append(f.Told, Told{Job: j.ID, Turn: jobs.Turn{Position: len(f.Told) + 1, Run: run, Reason: why}, Obstacle: obstacle})
		}
		return len(f.Told) < MaxForecast
	})
}

// held is what holds the job up that people or time can end, "" if nothing does.
func (r *round) held(j *jobs.Job, all []jobs.Claim) (string, Obstacle) {
	switch {
	case r.view.Paused.All && r.view.Paused.Why != "":
		return r.view.Paused.Why, Obstacle{}
	case r.view.Paused.All:
		return "the queue is paused", Obstacle{Kind: QueuePaused}
	case r.keeps(r.person(j.ID.User), j) != "":
		return r.keeps(r.person(j.ID.User), j), r.ownObstacle(j)
	case j.Reason == jobs.Because(jobs.WhyFreshStart) && (len(all) == 0 || len(missing(j.Classes, all)) > 0):
		return j.Reason.Say(), Obstacle{}
	case len(all) == 0 && r.view.Class.Mode == HandsOff && r.holds(j, "") != "": // A GPU wouldn't start it.
		return r.holds(j, ""), Obstacle{}
	case len(all) == 0:
		return "No GPU is online. This job will start when one connects.", Obstacle{Kind: NoGPUOnline}
	case !slices.ContainsFunc(all, r.view.takes):
		return "all GPUs are paused", Obstacle{}
	}
	return r.holds(j, all[0].Worker), Obstacle{}
}

// ownObstacle classifies the reasons of keeps that neither the class mode nor a finished job will lift.
func (r *round) ownObstacle(j *jobs.Job) Obstacle {
	switch {
	case r.view.inputIsAway(j):
		return Obstacle{Kind: InputUnreachable, Lasting: true}
	case r.view.Paused.Users[j.ID.User]:
		return Obstacle{Kind: OwnerPaused, Lasting: true}
	case r.person(j.ID.User).spent && !r.view.usesNoGPU(j):
		return Obstacle{Kind: GPUTimeSpent, Lasting: true}
	}
	return Obstacle{}
}

// lacks is why nobody will take the job.
func (r *round) lacks(j *jobs.Job, all []jobs.Claim) (string, Obstacle) {
	switch why, obstacle := r.held(j, all); {
	case (why == "" || obstacle.Kind == NoGPUOnline) && r.view.barredAsPaid(j):
		return barredReason, cmp.Or(obstacle, Obstacle{Kind: NeedsSafeComfyUI})
	case why != "":
		return why, obstacle
	}
	if len(j.NoRoom) > 0 && !slices.ContainsFunc(all, func(c jobs.Claim) bool { return c.Can(&jobs.Job{NoRoom: j.NoRoom}) }) {
		return "waiting for a GPU with more memory than " + j.NoRoom[len(j.NoRoom)-1].Device, Obstacle{Kind: NeedsMemory}
	}
	if lack := missing(j.Classes, all); len(lack) > 0 {
		return "waiting for a GPU that has the node " + names(lack), Obstacle{Kind: NeedsNode, Name: lack[0]}
	}
	return r.lacksModel(j, all)
}

const barredReason = "Paid jobs are on hold, because the available ComfyUI could keep spending credits after Stop. " +
	"Ask your instructor to upgrade that machine's agent, and to let the agent start ComfyUI."

// barredAsPaid reports whether all of the workers that could run a job get no paid jobs.
func (v *View) barredAsPaid(j *jobs.Job) bool {
	workers := v.workers()
	return !jobs.AnyCan(workers, j) && slices.ContainsFunc(workers, func(c jobs.Claim) bool {
		c.NoPaidJobs = false
		return c.Can(j)
	})
}

// ModelLabels returns a job's models as people read them: a qualified name becomes folder/name.
func ModelLabels(models []string) []string {
	labels := make([]string, len(models))
	for i, name := range models {
		labels[i] = modelLabel(name)
	}
	return labels
}

func modelLabel(name string) string {
	if id, ok := catalogue.ParseQualified(name); ok {
		return id.String()
	}
	return name
}

// LacksModel begins the reason of a job that waits for a model and nothing else.
const LacksModel = "waiting for a GPU that has the model "

// lacksModel is said of a job that only workers which are away could run.
func (r *round) lacksModel(j *jobs.Job, all []jobs.Claim) (string, Obstacle) {
	for _, c := range all {
		if m := r.view.unlisted(c, j.Models); m != "" {
			return LacksModel + modelLabel(m) + " (the machine that has it is offline)", Obstacle{Kind: NeedsModel, Name: m}
		}
	}
	return "waiting for a GPU with the required nodes and models", Obstacle{Kind: NoSuitableGPU}
}

// missing names the classes that no worker has; if each has some of them, those
// that the best of them lacks.
func missing(classes []string, all []jobs.Claim) []string {
	var least []string
	for i, c := range all {
		var out []string
		for _, class := range classes {
			if c.Classes != nil && !c.Classes[class] {
				out = append(out, class)
			}
		}
		if i == 0 || len(out) < len(least) {
			least = out
		}
	}
	return least
}

// names is the first of a list and how many more there are.
func names(list []string) string {
	switch len(list) {
	case 0:
		return ""
	case 1:
		return list[0]
	}
	return fmt.Sprintf("%s and %d more", list[0], len(list)-1)
}
