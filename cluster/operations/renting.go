package operations

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Renting holds the admin's settings for renting at Verda, and the machines that the workshop
// rented or adopted.
type Renting struct {
	Settings RentingSettings `cbor:"1,keyasint,omitzero"`
	Machines []Rented        `cbor:"2,keyasint,omitempty"` // oldest first
	// Scaled names the container deployment whose minimum replica count the workshop may have
	// raised. It is set before the count is raised and cleared once the added replicas are gone.
	// Read it with ScaledDeployment.
	Scaled string `cbor:"3,keyasint,omitempty"`

	Check   RentCheck   `cbor:"4,keyasint,omitzero"`
	Blocked BlockedJobs `cbor:"5,keyasint,omitzero"`

	Managed ManagedDeployment `cbor:"6,keyasint,omitzero"`
}

// MaxRentedAtOnce bounds RentingSettings.MaxMachines.
const MaxRentedAtOnce = 20

// RentingSettings say what the workshop may rent.
type RentingSettings struct {
	On          bool     `cbor:"1,keyasint,omitempty" json:"on"`
	MaxMachines int64    `cbor:"2,keyasint,omitempty" json:"max_machines"`
	Types       []string `cbor:"3,keyasint,omitempty" json:"types"` // instance types, in order of preference
	Spot        bool     `cbor:"4,keyasint,omitempty" json:"spot"`
	Volume      string   `cbor:"5,keyasint,omitempty" json:"volume"`     // ID of the shared volume, if any
	Location    string   `cbor:"6,keyasint,omitempty" json:"location"`   // the shared volume's; "" = any
	Deployment  string   `cbor:"7,keyasint,omitempty" json:"deployment"` // scale these containers instead of renting instances
	DiskGB      int64    `cbor:"8,keyasint,omitempty" json:"disk_gb"`    // size of the OS volume
	// Flags are extra agent settings for rented machines, each as NAME=VALUE.
	Flags []string `cbor:"9,keyasint,omitempty" json:"flags"`
	// Image is the Verda image to rent. If it is empty, one is chosen for each type.
	Image string `cbor:"10,keyasint,omitempty" json:"image"`
	// TargetWait is the wait, in seconds, above which extra machines are rented. 0 rents none.
	TargetWait int64 `cbor:"11,keyasint,omitempty" json:"target_wait_seconds"`
	// MaxPrice is the highest hourly price of one machine. With it, Types and Location are tried first,
	// then any type that fits and, for a class, any location. Without it, nothing else is rented.
	MaxPrice jobs.Price `cbor:"12,keyasint,omitzero" json:"max_price,omitzero"`
	// Containers rents replicas of the workshop's own container deployments instead of instances.
	Containers bool `cbor:"13,keyasint,omitempty" json:"containers,omitempty"`
	// ContainerImage replaces the public image that they start from.
	ContainerImage string `cbor:"14,keyasint,omitempty" json:"container_image,omitempty"`
	// Saved is when the admin last saved these settings.
	Saved int64 `cbor:"15,keyasint,omitempty" json:"-"`
	// Retried is when she last did so in order to try again whatever had failed.
	Retried int64 `cbor:"16,keyasint,omitempty" json:"-"`
	// IgnoreBalanceAt is a time within the class during which a low Verda balance stops nothing.
	IgnoreBalanceAt int64 `cbor:"17,keyasint,omitempty" json:"-"`
	// IgnoreNightUntil is the end of the night that was scheduled when the admin chose that, since level 18.
	IgnoreNightUntil int64 `cbor:"18,keyasint,omitempty" json:"-"`
}

// SpendingRuleLevel is the level from which every server stores IgnoreBalanceAt and a check's retries.
const SpendingRuleLevel = 17

// RentalHistoryLevel is the level from which every server stores Saved, Retried, Proven and KeyExpires,
// and can manage several container deployments.
const RentalHistoryLevel = 16

// MaxPriceLevel is the level from which every server stores MaxPrice, WithoutVolume and Replaces.
const MaxPriceLevel = 15

// MaxRented limits the rows of Renting.Machines. Only deleted machines are dropped, oldest first.
const MaxRented = 200

// Rented is one machine that the workshop may delete. The row is committed before the provider is
// asked for the machine, and is kept afterwards so that anything that appears late is recognised.
type Rented struct {
	Revision int64      `cbor:"1,keyasint" json:"-"`
	Name     string     `cbor:"2,keyasint" json:"name"` // the host name; random unless Adopted
	Stage    Stage      `cbor:"3,keyasint" json:"stage"`
	Reason   Reason     `cbor:"4,keyasint,omitempty" json:"reason"` // why it was rented or, from StageDraining on, released
	Adopted  bool       `cbor:"5,keyasint,omitempty" json:"adopted"`
	Type     string     `cbor:"6,keyasint,omitempty" json:"type"`
	Location string     `cbor:"7,keyasint,omitempty" json:"location"`
	Spot     bool       `cbor:"8,keyasint,omitempty" json:"spot"`
	Price    jobs.Price `cbor:"9,keyasint,omitzero" json:"price"`

	// The provider's IDs, once they are known.
	Instance string `cbor:"10,keyasint,omitempty" json:"instance"`
	OSVolume string `cbor:"11,keyasint,omitempty" json:"os_volume"`
	Script   string `cbor:"12,keyasint,omitempty" json:"script"`

	Requested int64 `cbor:"13,keyasint,omitempty" json:"requested"`
	Joined    int64 `cbor:"14,keyasint,omitempty" json:"joined"`
	Ready     int64 `cbor:"15,keyasint,omitempty" json:"ready"`      // when it could first run a job
	Released  int64 `cbor:"16,keyasint,omitempty" json:"released"`   // when it stopped being active
	KeepUntil int64 `cbor:"17,keyasint,omitempty" json:"keep_until"` // the admin wants it until then, even if idle

	// After names the row that was newest when this one was decided on. A new row is refused if
	// another has been added since, so two servers cannot both rent for the same need.
	After string `cbor:"18,keyasint,omitempty" json:"-"`

	// Failure says why the machine could not run jobs, and Log holds its last lines of output. Both
	// are the machine's own claims, and outlive it.
	Failure string `cbor:"19,keyasint,omitempty" json:"failure,omitempty"`
	Log     string `cbor:"20,keyasint,omitempty" json:"log,omitempty"`

	// WithoutVolume is set if the machine is in another location than the shared volume, or that didn't mount.
	WithoutVolume bool `cbor:"21,keyasint,omitempty" json:"without_volume,omitempty"`
	// Replaces names the unresponsive machine in whose place this one was rented.
	Replaces string `cbor:"22,keyasint,omitempty" json:"replaces,omitempty"`

	// Container is set for the replica of one of the workshop's deployments, whose name is then in Instance.
	Container bool `cbor:"23,keyasint,omitempty" json:"container,omitempty"`
	// Member is that replica's name in the workshop. It changes if the provider restarts the replica.
	Member string `cbor:"24,keyasint,omitempty" json:"-"`
	// KeyExpires is when that replica's tailnet key expires.
	KeyExpires int64 `cbor:"25,keyasint,omitempty" json:"-"`

	// Proven is set once it has worked for long enough that earlier failures no longer count.
	Proven bool `cbor:"26,keyasint,omitempty" json:"-"`
	// Number is 1 for the machine that pages call GPU 1. It is 0 if adopted, or ordered below RentalHistoryLevel.
	Number int `cbor:"27,keyasint,omitempty" json:"number,omitempty"`
}

// Stage is how far a rented machine is through its life.
type Stage string

// The stages, in order.
const (
	StageRequested Stage = "requested" // the provider may or may not have created it
	StageRunning   Stage = "running"   // it exists, but may not have joined yet
	StageDraining  Stage = "draining"  // finishing its jobs and storing their results
	StageDeleting  Stage = "deleting"
	StageCleaning  Stage = "cleaning" // the instance is gone; its OS volume and script may not be
	StageDeleted   Stage = "deleted"
)

// Active reports whether the machine runs jobs or is expected to.
func (s Stage) Active() bool { return s == StageRequested || s == StageRunning }

// Billable reports whether an instance may exist at the provider.
func (s Stage) Billable() bool { return s.Active() || s == StageDraining || s == StageDeleting }

// Reason is a code for why a machine is wanted or released.
type Reason string

// Why a machine is wanted.
const (
	ForClass     Reason = "class"
	ForJobs      Reason = "jobs"
	ForOvernight Reason = "overnight"
	ForAdmin     Reason = "admin"
	ForWait      Reason = "wait" // jobs would wait longer than the target
)

// Why a machine is released.
const (
	ReleasedIdle         Reason = "idle"
	ReleasedClassEnded   Reason = "class-ended"
	ReleasedBudget       Reason = "budget"
	ReleasedByAdmin      Reason = "released"
	ReleasedRentingOff   Reason = "renting-off"
	ReleasedOverLimit    Reason = "over-limit"
	ReleasedNotJoined    Reason = "not-joined"
	ReleasedNotReady     Reason = "not-ready"
	ReleasedGPUCheck     Reason = "gpu-check" // none of its GPUs passed the check
	ReleasedSilent       Reason = "silent"
	ReleasedFailed       Reason = "failed"        // the provider could not start it
	ReleasedReclaimed    Reason = "reclaimed"     // the provider ended it, or somebody deleted it there
	ReleasedFewerPlanned Reason = "fewer-planned" // the timetable now asks for fewer machines
	ReleasedInterrupted  Reason = "interrupted"   // it timed out after an outage of the server
	ReleasedDiskFull     Reason = "disk-full"     // the queue is held, or its results waited too long for space
	ReleasedNotNeeded    Reason = "not-needed"    // the other machines can meet the target wait, or it no longer applies
	ReleasedNoStock      Reason = "no-stock"
	ReleasedRefused      Reason = "refused"
	ReleasedNotCreated   Reason = "not-created" // the request's outcome was unknown, and no machine appeared
)

// ScaledDeployment returns the deployment in Scaled, and the minimum replica count to restore.
func (r Renting) ScaledDeployment() (name string, original int) {
	name, count, _ := strings.Cut(r.Scaled, "/")
	original, _ = strconv.Atoi(count) // 0 if there is none
	return name, original
}

// Machine returns the row with a name.
func (r Renting) Machine(name string) (Rented, bool) {
	if i := slices.IndexFunc(r.Machines, func(m Rented) bool { return m.Name == name }); i >= 0 {
		return r.Machines[i], true
	}
	return Rented{}, false
}

// Newest is the name of the row that was added last, or "".
func (r Renting) Newest() string {
	if len(r.Machines) == 0 {
		return ""
	}
	return r.Machines[len(r.Machines)-1].Name
}

// DisplayRate converts costs for display only: one unit of From is Rate millionths of Currency.
type DisplayRate struct {
	From     string `cbor:"1,keyasint,omitempty" json:"from"`
	Currency string `cbor:"2,keyasint,omitempty" json:"currency"`
	Rate     int64  `cbor:"3,keyasint,omitempty" json:"rate"`
}

// The kinds of level 9.
const (
	KindSetRenting cluster.Kind = 905 + iota
	KindPutRented
	KindSetScaled
	KindSetZeroBudget
	KindSetDisplayRate
)

// SetRenting replaces the renting settings.
type SetRenting struct{ RentingSettings }

// PutRented adds or replaces the row with the same name. It is refused, with Conflict, unless it
// carries the row's current Revision, which is 0 for a new row.
type PutRented struct{ Rented }

// SetScaled replaces Renting.Scaled.
type SetScaled struct {
	Deployment string `cbor:"1,keyasint,omitempty"`
}

// NewSetScaled records a deployment with the minimum replica count to restore. A count above zero
// follows the name after a slash, which no deployment's name contains.
func NewSetScaled(name string, original int) *SetScaled {
	if original > 0 {
		name += "/" + strconv.Itoa(original)
	}
	return &SetScaled{Deployment: name}
}

// SetZeroBudget replaces the budget with one that allows no spending.
type SetZeroBudget struct {
	Currency string `cbor:"1,keyasint"`
	From     int64  `cbor:"2,keyasint"`
}

// SetDisplayRate replaces the display rate. The zero value removes it.
type SetDisplayRate struct{ DisplayRate }

// Kind of SetRenting.
func (SetRenting) Kind() cluster.Kind { return KindSetRenting }

// Kind of PutRented.
func (PutRented) Kind() cluster.Kind { return KindPutRented }

// Kind of SetScaled.
func (SetScaled) Kind() cluster.Kind { return KindSetScaled }

// Kind of SetZeroBudget.
func (SetZeroBudget) Kind() cluster.Kind { return KindSetZeroBudget }

// Kind of SetDisplayRate.
func (SetDisplayRate) Kind() cluster.Kind { return KindSetDisplayRate }

func (r *Renting) planPut(row Rented) (func(), error) {
	if row.Name == "" {
		return nil, cluster.Errorf(cluster.Invalid, "a rented machine must have a name")
	}
	old, known := r.Machine(row.Name)
	if !known && row.After != r.Newest() {
		return nil, cluster.Errorf(cluster.Conflict, "Another machine was rented at the same time. Check the list of machines before trying again.")
	}
	return func() {
		row.Revision++
		rows := slices.Clone(r.Machines)
		if i := slices.IndexFunc(rows, func(m Rented) bool { return m.Name == row.Name }); i >= 0 {
			rows[i] = row
		} else {
			rows = append(rows, row)
		}
		if i := slices.IndexFunc(rows, func(m Rented) bool { return m.Stage == StageDeleted }); i >= 0 && len(rows) > MaxRented {
			rows = slices.Delete(rows, i, i+1)
		}
		r.Machines = rows
	}, same(old.Revision, row.Revision)
}
