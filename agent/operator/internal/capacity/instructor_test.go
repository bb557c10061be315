package capacity_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/internal/forms"
	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// delivered is what the participants and the instructor get.
type delivered struct {
	takes, rentals, unrehearsed     int
	lostToBalance                   int       // rounds of class in which the Verda balance was too low for its machines
	waits                           []float64 // seconds from a click until its first job starts, or class ends
	withoutGPU, bill, shown, budget float64
	days                            []string
	dayTakes                        []int
}

func (f delivered) wait(percentile int) float64 {
	slices.Sort(f.waits)
	return f.waits[min(len(f.waits)-1, len(f.waits)*percentile/100)]
}

// instructor gives the real forms a workshop to work on.
type instructor struct {
	ui.Source
	*workshop
	course cohort
	people int
}

func (d *instructor) View() status.View {
	v := status.View{Now: world.Now(), Head: status.Head{Level: state.Level}, Templates: []status.Template{{Name: "video", Makes: "video"}, {Name: "image", Makes: "image"}}}
	if d.course.paidShare > 0 {
		v.Templates = append(v.Templates, status.Template{Name: "paid", Makes: "video", Paid: true, PaidOnly: true})
	}
	for i := range d.people {
		v.People = append(v.People, status.Person{Name: cluster.User(fmt.Sprint("user", i)), Enrolled: true})
	}
	return v
}

func (d *instructor) models() (all []status.Model) {
	for i, gb := range []float64{d.course.videoGB() - 10.5, 10.5, 8, 8} {
		m := catalogue.Model{ID: catalogue.ID{Folder: "checkpoints", Name: fmt.Sprint("model", i)}, Templates: []string{[]string{"video", "image"}[i/2]}}
		m.Size, m.Link = int64(gb*1e9), "https://models.example/"+m.Name
		all = append(all, status.Model{Model: m})
	}
	return all
}

func (d *instructor) refresh() {
	d.workload = recommend.NewWorkload(d.View(), d.models(), d.tables.Operations())
	d.downloadTime = d.workload.WithoutVolume().Time
}

type leaderFunc[In, Out any] func(In) (Out, error)

func (f leaderFunc[In, Out]) Do(_ context.Context, in In) (Out, error) { return f(in) }

func (d *instructor) forms() *forms.Service {
	plan := func(o status.Order) (p status.Plan, err error) {
		if o.Verb != "" {
			_, err = d.try(o)
		}
		d.leader.controller.Show(&p, o)
		d.leader.money.Show(&p, o)
		d.leader.clock.Show(&p, o)
		return p, err
	}
	models := func(status.ModelAction) (status.Models, error) { return status.Models{Models: d.models()}, nil }
	return &forms.Service{Dashboard: d, Tables: d.tables, Planner: leaderFunc[status.Order, status.Plan](plan), Library: leaderFunc[status.ModelAction, status.Models](models)}
}

func (d *instructor) save(form string, fields map[string]string) {
	if _, err := d.forms().Save(cluster.ActedBy(d.t.Context(), "admin"), forms.Request{Form: form, Zone: "UTC", Fields: fields}); err != nil {
		d.t.Fatalf("%s %v: %v", form, fields, err)
	}
}

func (d *instructor) pass(minutes int) {
	for range 2 * minutes {
		d.refresh()
		d.tick(step)
	}
}

// rehearse records the true times on the type that a class would get, and returns that type.
func (d *instructor) rehearse() string {
	next, err := d.leader.controller.NextPlacement(orders.Offer{})
	if err != nil {
		d.t.Fatal(err)
	}
	r, t := d.tables.Operations().Rehearsal, d.course.typeOf(next.Type.Name)
	r.Began, r.Ended = world.Now(), world.Now()
	for _, name := range []string{"video", "image"} {
		run := map[string]float64{"video": d.course.video, "image": d.course.image}[name]
		proof := operations.Proof{Template: name, Began: r.Began, Result: operations.Passed, Setup: operations.RunSetup{Type: t.name}}
		if d.course.runsOutOfMemory(t, name) {
			proof.Result, proof.OutOfMemory = operations.Failed, true
		}
		if r.Proofs = append(slices.Clip(r.Proofs), proof); proof.OutOfMemory {
			continue
		}
		r.Timings = append(slices.Clip(r.Timings), operations.Timing{
			Template: name, Type: t.name, Began: r.Began, Millis: int64(1000 * d.course.seconds(t, run, name, "")), SecondMillis: int64(1000 * d.course.seconds(t, run, name, name)),
		})
	}
	d.commit(&operations.SetRehearsal{Rehearsal: r})
	return t.name
}

func (c cohort) typeOf(name string) gpuType {
	t, known := c.types[name]
	if !known {
		panic("the simulation has no speed for " + name)
	}
	return t
}

// entries is what she types. She accepts every other suggestion.
type entries struct {
	budget      float64 // 0 accepts the suggestion
	unrehearsed bool
	fields      map[string]string
	prepare     func(*instructor) // before the first class
	each        func(*instructor) // every 30 seconds of class
}

// planCourse fills in Plan the course as the page does, and saves it.
func (d *instructor) planCourse(choice entries) {
	d.order(status.Order{Verb: "renting/refresh"})
	first := at("09:00").AddDate(0, 0, 1)
	fields := map[string]string{
		"rent": "true", "date": first.Format(time.DateOnly), "last": first.AddDate(0, 0, len(d.course.present)-1).Format(time.DateOnly),
		"until": fmt.Sprintf("%02d:00", 9+d.course.hours), "saturday": "true", "sunday": "true",
	}
	if choice.budget > 0 {
		fields["budget"] = fmt.Sprint(choice.budget)
	}
	maps.Copy(fields, choice.fields)
	asked := maps.Clone(fields)
	asked["suggest_price"] = "true"
	advice, err := d.forms().PreviewRenting(d.t.Context(), forms.Request{Form: "course", Zone: "UTC", Fields: asked})
	if err != nil {
		d.t.Fatal(err)
	}
	maps.Copy(fields, advice.Fields)
	d.save("course", fields)
	if d.course.paysAsked {
		d.mock.SetBalance(float64(advice.Course.Balance["EUR"]) / 1e6)
	}
}

// play follows the checklist through the real forms (people, Plan the course, a rehearsal), and teaches.
func (c cohort) play(t *testing.T, choice entries) (f delivered) {
	synctest.Test(t, func(t *testing.T) {
		d := c.newInstructor(t)
		if c.trialLogin {
			d.people = 1
		}
		d.pass(1)
		d.planCourse(choice)
		d.people = c.people
		d.pass(2)
		rehearsed := h100
		if !choice.unrehearsed {
			rehearsed = d.rehearse()
		}
		if c.runsOutOfMemory(c.typeOf(rehearsed), "video") {
			d.pass(2)
			rehearsed = d.rehearse()
		}
		if choice.prepare != nil {
			choice.prepare(d)
		}
		d.pass(6)
		f.shown, f.budget = d.forecastEuros(), float64(d.plan().Costs.Budget.Amount)/1e6
		for day := range c.present {
			start := at("09:00").AddDate(0, 0, 1+day)
			for _, gpu := range gpuTypes {
				d.mock.SetStock(gpu.name, "", false, day != c.soldOutDay || gpu.name[:5] != rehearsed[:5])
			}
			for warmUp := start.Add(-time.Hour); time.Now().Before(warmUp); {
				if d.pass(1); len(d.mock.Leftovers()) == 0 || len(d.mock.Live())+d.working() == 0 && time.Now().Minute()%30 == 29 {
					time.Sleep(min(6*time.Hour, time.Until(warmUp)))
				}
			}
			d.teach(day, start, choice, &f)
		}
		f.bill = d.mock.Bill().Total()
		for _, in := range d.mock.Instances() {
			if f.rentals++; in.Type[:5] != rehearsed[:5] {
				f.unrehearsed++
			}
		}
	})
	return f
}

func (c cohort) newInstructor(t *testing.T) *instructor {
	d := &instructor{workshop: newWorkshop(t, c.seed, state.Level), course: c, people: c.people}
	d.mode, d.joinTime = policy.Fair, *simJoinTime
	if c.slowJoin {
		d.joinTime = 16 * time.Minute
	}
	if c.ownGPU {
		d.connect("own", 0).classes = map[string]bool{}
	}
	d.mock.SetBalance(10_000)
	d.mock.AddSharedVolume("models", "FIN-01", 220)
	d.mock.SetStock("", "", false, false)
	for _, gpu := range gpuTypes {
		d.mock.SetPrice(gpu.name, "", c.types[gpu.name].price)
		d.mock.SetStock(gpu.name, "", false, true)
	}
	return d
}

// wasReleasedForBalance reports whether a machine went to protect the Verda balance.
func (w *workshop) wasReleasedForBalance() bool {
	return slices.ContainsFunc(w.tables.Operations().Renting.Machines, func(row operations.Rented) bool { return row.Reason == "balance" })
}

// teach lets each person queue, wait for the result, think and queue again.
func (d *instructor) teach(day int, start time.Time, choice entries, f *delivered) {
	const resolution = 5 * time.Second
	type take struct {
		who   *student
		model string
		run   float64
	}
	c, end, takes := d.course, start.Add(time.Duration(d.course.hours)*time.Hour), map[jobs.ID]take{}
	people, counts, before := c.crowd(day), []string{}, f.takes
	d.timeOn = func(g *gpu, id jobs.ID) time.Duration {
		job, today := takes[id]
		if !today { // an overnight render, or a job left from yesterday
			return 4 * time.Minute
		}
		name := h100 // a container's
		for _, in := range d.mock.Live() {
			if in.ID == g.id {
				name = in.Type
			}
		}
		length := time.Duration(c.seconds(c.typeOf(name), job.run, job.model, g.model) * float64(time.Second))
		p, done := job.who, time.Now().Add(length)
		if job.model != "paid" {
			g.model = job.model
		}
		if !p.queued.IsZero() {
			f.waits, p.queued = append(f.waits, time.Since(p.queued).Seconds()), time.Time{}
		}
		if p.open--; done.After(p.next) {
			p.next = done
		}
		if p.open == 0 {
			p.next = p.next.Add(c.pause(p.random))
		}
		if done.Before(end) && !c.runsOutOfMemory(c.typeOf(name), job.model) {
			f.takes++
		}
		return length
	}
	for n := 0; time.Now().Before(end); n++ {
		now := time.Now()
		working := !now.Before(start) && c.working(now.Sub(start))
		for i, p := range people {
			switch {
			case p.open > 0 || now.Before(p.next):
			case !working:
				p.next = time.Time{}
			case p.next.IsZero():
				p.next = now.Add(time.Duration(p.random.Float64() * c.think * float64(time.Second)))
			default:
				model, run, n := c.click(p.random)
				for p.open, p.queued = 0, now; p.open < n; p.open++ {
					job := d.newJob()
					job.ID.User, job.Form, job.Models = cluster.User(fmt.Sprint("user", i)), model, []string{model}
					if c.ownGPU {
						job.Classes = []string{model}
					}
					if model == "paid" {
						job.APINodes, job.PaidOnly, job.Models = true, true, nil
					}
					takes[job.ID] = take{p, model, run}
					d.commit(&job)
				}
			}
		}
		if n%6 != 0 {
			d.work()
			time.Sleep(resolution)
			continue
		}
		d.leader.dead = d.leader.dead || n%1500 == 1494 // a new leader every two hours
		if n%60 == 0 {
			d.refresh()
		}
		if choice.each != nil {
			choice.each(d)
		}
		if d.tick(resolution); now.Before(start) {
			continue
		}
		if d.working() == 0 || c.ownGPU && d.working() == 1 && d.counts().Waiting > 0 {
			f.withoutGPU += 0.5
		}
		if d.serving() == 0 && slices.ContainsFunc(d.problems(), condition.RentingNoFunds.Is) || d.wasReleasedForBalance() {
			f.lostToBalance++
		}
		var count string
		if live := d.mock.Live(); len(live) == 0 {
			count = fmt.Sprint(d.working())
		} else {
			count = fmt.Sprint(d.serving(), "x", strings.Split(live[0].Type[1:], ".")[0])
		}
		if len(counts) == 0 || counts[len(counts)-1] != count {
			counts = append(counts, count)
		}
	}
	for _, p := range people {
		if !p.queued.IsZero() {
			f.waits, p.queued = append(f.waits, end.Sub(p.queued).Seconds()), time.Time{}
		}
	}
	f.days, f.dayTakes = append(f.days, strings.Join(counts, ">")), append(f.dayTakes, f.takes-before)
	d.pass(25)
}
