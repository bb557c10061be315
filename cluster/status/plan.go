package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Plan answers /api/plan: all that is prepared, planned and paid. The leader makes it.
type Plan struct {
	Words        string              `json:"words,omitempty"` // what became of an Order
	Software     operations.Software `json:"software"`
	Release      Release             `json:"release"`
	Machines     []SetUp             `json:"machines"` // that start ComfyUI themselves
	Rehearsal    Rehearsal           `json:"rehearsal"`
	Packs        []AskedPack         `json:"packs"`
	Environments []Environment       `json:"environments"`
	Steps        []Step              `json:"steps"`
	Days         []ClassDay          `json:"days,omitempty"`
	RentedHours  RentedHours         `json:"rented_hours"`
	Costs        Costs               `json:"costs"`
	Renting      Renting             `json:"renting"`
	GPUTime      GPUTime             `json:"gpu_time"`

	RentCheck     *RentCheck     `json:"rent_check,omitempty"`     // nil if there has been none
	CheckEstimate *CheckEstimate `json:"check_estimate,omitempty"` // only in the answer to VerbEstimateCheck
	// With CheckEstimate, AddressFailure says why the check can't start, and AddressWarning why it needs Order.Confirm.
	AddressFailure string `json:"address_failure,omitempty"`
	AddressWarning string `json:"address_warning,omitempty"`

	RequestedPack string `json:"requested_pack,omitempty"` // only in the answer to pack/ask: its name in Packs

	TimetableEstimate *TimetableEstimate `json:"timetable_estimate,omitempty"` // only in the answer to a dry run for class days
}

// Order is the body of POST /api/plan. Without a Verb it changes nothing.
type Order struct {
	// Verb is rehearsal/begin, stop; comfyui/update, switch, rollback; pack/ask, approve, remove, rollback;
	// timetable/day, add, move, skip, unskip, remove; cost/budget, price, rate; renting/on, off, rent, release,
	// adopt, refresh.
	Verb   string       `json:"verb,omitempty"`
	Name   string       `json:"name,omitempty"`   // a version, pack, link, environment, kind of step or machine
	Names  []string     `json:"names,omitempty"`  // templates; of pack/ask the classes of node that are missed
	Commit string       `json:"commit,omitempty"` // or its beginning; of pack/ask also a tag
	Into   string       `json:"into,omitempty"`   // an environment
	User   cluster.User `json:"-" cbor:"user"`    // the participant who asks for a pack
	Step   int64        `json:"step,omitempty"`
	At     int64        `json:"at,omitempty"`
	Until  int64        `json:"until,omitempty"`
	N      int64        `json:"n,omitempty"`
	Amount string       `json:"amount,omitempty"` // "200 EUR"; "" lifts a budget
	Zone   int          `json:"zone,omitempty"`   // of the asker's days, in seconds east of UTC; ignored if the workshop has a time zone

	// Rate is the value of one unit of the billing currency in Amount's currency, such as "1.65". It
	// applies to cost/budget, whose Name may give the billing currency, and to renting/on.
	Rate string `json:"rate,omitempty"`

	// Brief makes renting/on answer with only its warnings and its effects on running machines.
	Brief bool `json:"brief,omitempty"`

	// Days holds the classes of VerbAddDays, in order.
	Days []ClassHours `json:"days,omitempty"`

	// Renting holds the settings of renting/on. Without a Verb, the answer has the offers for its Volume.
	Renting *operations.RentingSettings `json:"renting,omitempty"`
	Spot    bool                        `json:"spot,omitempty"`    // renting/rent asks for a spot machine
	DryRun  bool                        `json:"dry_run,omitempty"` // renting/rent only lists its calls; see also VerbAddDays
	Render  bool                        `json:"render,omitempty"`  // VerbStartCheck also renders the default template
	// Rehearse makes VerbStartCheck run a rehearsal before it deletes the machine. It overrides Render.
	Rehearse bool `json:"rehearse,omitempty"`
	// Extra marks a renting/rent of the machine that is offered for long waits. The end of class releases it.
	Extra bool `json:"extra,omitempty"`
	// Confirm accepts the consequence for which the same order was refused without it.
	Confirm bool `json:"confirm,omitempty"`
}

// Task is something that a machine is installing, for people.
type Task struct {
	Node   string           `json:"node"`
	Phase  operations.Phase `json:"phase"`
	Words  string           `json:"words"`
	Left   int64            `json:"left"` // seconds, as it usually takes; 0 = not known
	Failed bool             `json:"failed"`
	Lines  []string         `json:"lines,omitempty"` // the machine's own
	Cure   string           `json:"cure,omitempty"`
	// Advice is Cure for the instructor, if Cure needs a terminal.
	Advice string `json:"advice,omitempty"`
}

// SetUp is a machine on its way to its first job, or to another version.
type SetUp struct {
	Task
	Version string `json:"version"` // "" = its owner's ComfyUI, or none yet

	Purpose Purpose `json:"purpose,omitempty"` // an older server sends none
}

// Purpose says what the Task of a SetUp is for.
type Purpose string

// The values of Purpose.
const (
	PurposeSetUp  Purpose = "setup"
	PurposeTrial  Purpose = "trial"  // installing Software.Trial
	PurposeSwitch Purpose = "switch" // installing the workshop's version
)

// Rehearsal is the newest one's report.
type Rehearsal struct {
	operations.Rehearsal
	Lines  []Run    `json:"runs"`
	Passed bool     `json:"passed"`
	Words  string   `json:"words"`
	Class  string   `json:"class,omitempty"` // what Sizes are estimated for
	Sizes  []Sizing `json:"sizes"`

	PerTake []GPUTypeTimes `json:"per_take,omitempty"` // also from earlier rehearsals
}

// Run is a line of it.
type Run struct {
	operations.Run
	Words string `json:"words"`
	Cure  string `json:"cure,omitempty"`
	// Summary and Advice are for the instructor, if the run failed. Words then holds the raw error.
	// A Flat run only has Advice.
	Summary string `json:"summary,omitempty"`
	Advice  string `json:"advice,omitempty"`

	Phases jobs.Phases `json:"phases,omitzero"` // they add up to Millis; zero if not measured

	// DraftVideo and FullVideo are result IDs, once the run's draft is rendered in full. A deleted video has none.
	DraftVideo string `json:"draft_video,omitempty"`
	FullVideo  string `json:"full_video,omitempty"`
}

// Sizing is the last class as it would have gone on some GPUs. Waits are milliseconds.
type Sizing struct {
	Device   string `json:"device"`
	GPUs     int    `json:"gpus"`
	Median   int64  `json:"median_wait"`
	Long     int64  `json:"long_wait"` // 19 of 20 jobs wait less
	Cost     Sums   `json:"cost"`
	Measured bool   `json:"measured"` // the rehearsal timed two takes of every template on it
}

// AskedPack is a pack with what approving it would do.
type AskedPack struct {
	operations.Pack
	Words   string   `json:"words"` // how it stands, also for who asked
	Does    []string `json:"does,omitempty"`
	Changes []string `json:"changes,omitempty"` // of libraries, as a GPU machine worked it out
	Into    string   `json:"into"`              // its environment, or the one that is proposed
	// UnsupportedRoutes are the pack's web routes that the gateway does not answer, such as "POST /pack/save".
	UnsupportedRoutes []string `json:"unsupported_routes,omitempty"`
}

// Environment is one with how it is on each machine.
type Environment struct {
	operations.Environment
	On []Task `json:"on"`
}

// Step is a line of the timetable.
type Step struct {
	operations.Step
	Words string `json:"words"`
	Day   string `json:"day,omitempty"` // the Key of its ClassDay, if it has one
}

// Sums are micro-units by currency. Currencies are never converted.
type Sums map[string]int64

func (s Sums) String() string {
	var all []string
	for _, currency := range slices.Sorted(maps.Keys(s)) {
		all = append(all, Money(s[currency], currency))
	}
	return cmp.Or(strings.Join(all, " + "), "-")
}

// Costs are what rented machines have cost, and will.
type Costs struct {
	Spent    Sums              `json:"spent"`
	Idle     Sums              `json:"idle"`     // of that: no job had the GPU
	Hour     Sums              `json:"hour"`     // now
	Forecast Sums              `json:"forecast"` // Spent at Until
	Until    int64             `json:"until"`    // the end of the timetable; 0 = there is none
	Budget   operations.Budget `json:"budget"`
	Used     int64             `json:"used"`     // of the budget
	RunsOut  int64             `json:"runs_out"` // when it is spent; 0 = not in sight
	Machines []CostLine        `json:"machines"`
	People   []CostLine        `json:"people"`
	Days     []CostLine        `json:"days"`
	// Display is the rate at which amounts are also shown in another currency. Its Rate is 0 if there is none.
	Display operations.DisplayRate `json:"display"`
	// Billed lists the items that add up to Hour.
	Billed []Billed `json:"billed"`
	// Currencies are those in which the workshop is billed, the usual one first. It is empty if none is known yet.
	Currencies []string `json:"currencies,omitempty"`
	// MaxForecast is Forecast if a target wait keeps the maximum number of machines in every class.
	// It is empty unless that would cost more.
	MaxForecast Sums `json:"max_forecast,omitempty"`
	// ForecastAtMaxPrice is Forecast if every machine costs the highest hourly price and lacks the
	// shared volume. It is empty without such a price.
	ForecastAtMaxPrice Sums `json:"forecast_at_max_price,omitempty"`
	// Course is nil unless the workshop rents machines for a remaining class.
	Course *CourseEstimate `json:"course,omitempty"`
	// NightBudget is a budget that also pays for the waiting overnight renders. It is empty if the current one does.
	NightBudget Sums `json:"night_budget,omitempty"`
}

// CourseEstimate is what the classes are expected to cost, and how long people will wait.
type CourseEstimate struct {
	Summary string `json:"summary"`
	Detail  string `json:"detail"`
	Cost    Sums   `json:"cost"` // since the budget's start
	Wait    int64  `json:"wait"` // on average, in milliseconds
	// Measured is set if a rehearsal has timed every template on the expected type.
	Measured bool `json:"measured"`
	// Short is set if the budget means longer waits, or runs out.
	Short bool `json:"short"`
	// Unrehearsed is set if it only pays for a slower type, on which no template has passed.
	Unrehearsed bool `json:"unrehearsed"`
	// OutOfMemoryType is the expected GPU type, if Detail says that a rehearsal showed it to be too small.
	OutOfMemoryType string `json:"out_of_memory_type,omitempty"`

	// Balance is the Verda balance with which the whole budget can be spent, and Payment says how much of it is
	// missing. Both are empty if the balance can't be read.
	Balance Sums   `json:"balance,omitempty"`
	Payment string `json:"payment,omitempty"`
	// BalanceLow is set if the current balance doesn't even cover the expected cost and the reserve.
	BalanceLow bool `json:"balance_low,omitempty"`
	// PaidJobs says what jobs that only call a paid service add, if they would run on the GPUs.
	PaidJobs string `json:"paid_jobs,omitempty"`
}

// CostLine is a machine, a person or a day.
type CostLine struct {
	Name   string `json:"name"`
	Cost   Sums   `json:"cost"`
	Millis int64  `json:"millis"`
}

// OK is the Level of a Finding that needs nobody.
const OK Level = "ok"

// Checkup answers GET /api/doctor.
type Checkup struct {
	Level    Level     `json:"level"` // the worst
	Words    string    `json:"words"`
	Findings []Finding `json:"findings"` // the worst first
	// NotChecked names what Words says could not be checked.
	NotChecked []string `json:"not_checked,omitempty"`
}

// Verdict sums up View.Problems.
type Verdict struct {
	Words   string `json:"words"`             // as in Checkup
	Checked int64  `json:"checked,omitempty"` // when GET /api/doctor last checked the machines
	// Outdated is set if that check is missing or old, or the machines have changed.
	Outdated bool `json:"outdated,omitempty"`
}

// Finding is a line of it.
type Finding struct {
	Check string `json:"check"`
	Node  string `json:"node"` // "" = the workshop
	Level Level  `json:"level"`
	What  string `json:"what"`
	Cure  string `json:"cure,omitempty"`
	Short string `json:"short,omitempty"` // a few words
	// Unchecked means that the check could not be carried out. Level is then Warn.
	Unchecked bool `json:"unchecked,omitempty"`

	Condition
}
