package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// CheckRenting is the name of doctor's check for the results of a renting dry run.
const CheckRenting = "renting"

var editRenting = action("renting-settings", "renting.turn-on", "Budget and GPUs")

var openVerdaConsole = status.Button{Action: "open-link", Label: "Open Verda console", Link: "https://console.verda.com"}

// adviceForSoldOut begins with what is in stock.
const adviceForSoldOut = "{value}. The workshop will keep trying. To use a machine that is in stock, change the highest hourly price or spot in Budget and GPUs."

// WithWideningOffer makes approving a price the fix for a lack of stock. It is for settings that
// only allow the listed GPU types.
func WithWideningOffer(p status.Problem, stock string) status.Problem {
	p.Advice = stock + ". Set a highest hourly price in Budget and GPUs. The workshop can then rent any GPU that fits and, for a class, use other locations."
	p.Cure, p.Button = p.Advice, action("widen-renting", "renting.turn-on", "Allow other GPUs")
	return p
}

const needsVerdaConsole = "it can only be fixed in the Verda console"

// The Verda account.
var (
	VerdaDisconnected = declare(Kind{
		Code: "verda-disconnected", Level: status.Fail, Blocks: status.BlocksRenting, Notify: "renting",
		Title:   "Can't rent or delete machines",
		Summary: "Verda isn't connected, so the workshop can't rent machines or delete the ones you're paying for.",
		Advice:  "Connect Verda on the Connections page.",
		Admin:   cure.VerdaCredentials, Button: openConnections,
	})
	// VerdaRejected has the connection's name as its subject.
	VerdaRejected = declare(Kind{
		Code: "verda-rejected", Level: status.Fail, Blocks: status.BlocksRenting, Steps: []string{"gpu"}, Notify: "renting",
		Title:   "Verda credentials rejected",
		Summary: "Verda doesn't accept your credentials, so the workshop can't rent machines or delete the ones you're paying for.",
		Advice:  "Create new Cloud API credentials for the same project in the Verda console, and enter them.",
		Button:  action("edit-connection", "connections.save", "Replace credentials"), Alternative: openVerdaConsole,
	})
	VerdaUnreadable = declare(Kind{
		Code: "verda-unreadable", Level: status.Warn, Notify: "prices",
		Title:   "Can't read the Verda account",
		Summary: "The workshop can't read your Verda account.",
		Advice:  "Test Verda on the Connections page. Until Verda responds, costs are based on the last known prices.",
		Admin:   cure.VerdaClient, Button: openConnections,
	})
	VerdaUnrecognised = declare(Kind{
		Code: "verda-unrecognised", Level: status.Warn, Notify: "unrecognised {name}",
		Title:   "Check {label} at Verda",
		Summary: "The workshop can't tell what Verda is charging for {label}, so the costs shown may be wrong.",
		Advice:  "Check it in the Verda console, and delete it there if you don't need it.",
		Admin:   cure.CheckAtVerda, Button: viewRented,
	})
	VerdaBalanceLow = declare(Kind{
		Code: "verda-balance-low", Level: status.Warn, Notify: "balance",
		Title:   "Verda balance is low",
		Summary: "{Detail}",
		Advice:  "Top up your balance in the Verda console.",
		Admin:   cure.TopUp, Button: openVerdaConsole, CausedBy: []*Kind{RentingNoFunds},
	})
	VerdaLeftovers = declare(Kind{
		Code: "verda-leftovers", Level: status.Warn, Notify: "leftovers",
		Title:   "Can't delete leftover Verda resources",
		Summary: "A deleted machine's disk or startup script is still in your Verda account, and may be billed.",
		Advice:  "The workshop will keep trying. If this continues, delete it in the Verda console. Keep the shared volume.",
		Admin:   cure.DeleteAtVerda, Button: viewRented,
	})
	InstanceUnrecorded = declare(Kind{
		Code: "instance-unrecorded", Level: status.Fail, Notify: "billed {name}",
		Title:   "{label} won't be deleted automatically",
		Summary: "You're paying for {label}, but this workshop has no record of renting it and won't delete it.",
		Advice:  "Unless another workshop is using it, delete it and its disk in the Verda console, or adopt it under Renting.",
		Admin:   cure.AdoptOrDelete, Button: viewRenting,
	})
	InstanceRecognised = declare(Kind{
		Code: "instance-recognised", Level: status.Fail, Notify: "billed {name}",
		Title:   "{label} won't be deleted automatically",
		Summary: "You're paying for {label}, which this workshop rented after the restored data was saved.",
		Advice:  "Choose Manage again to apply your renting settings. Machines that aren't needed are then deleted, with their disks.",
		Admin:   cure.AdoptOrDelete, Button: action("manage-again", "renting.adopt", "Manage again"),
	})
	InstanceUnused = declare(Kind{
		Code: "instance-unused", Level: status.Warn, Notify: "billed {name}",
		Title:   "{label} is being billed but isn't in the workshop",
		Summary: "{Detail}",
		Advice:  "If you don't need it, delete it and its disk in the Verda console, or adopt it under Renting.",
		Admin:   cure.AdoptOrDelete, Button: viewRenting,
	})
)

// Renting and deleting machines.
var (
	RentingPaused = declare(Kind{
		Code: "renting-paused", Level: status.Fail, Blocks: status.BlocksRenting, Notify: "renting paused",
		Title:   "Rented machines keep failing",
		Summary: "{Detail}",
		Advice:  "The Machines page shows why each one failed. To try again now, add a GPU or change the renting settings.",
		Admin:   cure.TryOneMachine, Button: viewRented,
	})
	RentingFailing = declare(Kind{
		Code: "renting-failing", Level: status.Warn, Blocks: status.BlocksRenting, Notify: "renting",
		Title:   "Can't rent a GPU machine",
		Summary: "A GPU machine is needed but couldn't be rented: {value}.",
		Advice:  "The workshop will keep trying. If this continues, check your account in the Verda console, and the settings in Budget and GPUs.",
		Button:  editRenting, Alternative: openVerdaConsole, CausedBy: []*Kind{VolumeDeleted},
	})
	RentingSoldOut = declare(Kind{
		Code: "renting-sold-out", Level: status.Warn, Blocks: status.BlocksRenting, Notify: "renting",
		Title:   "GPUs are sold out",
		Summary: "Every GPU that your renting settings allow is sold out.",
		Advice:  adviceForSoldOut,
		Button:  editRenting,
	})
	RentingNoFunds = declare(Kind{
		Code: "renting-no-funds", Level: status.Warn, Blocks: status.BlocksRenting, Notify: "renting",
		Title:   "Verda balance is too low",
		Summary: "{Detail}",
		Advice:  "Top up your balance in the Verda console. The workshop will keep trying.",
		Admin:   cure.TopUp, Button: openVerdaConsole,
	})
	RentingOverQuota = declare(Kind{
		Code: "renting-over-quota", Level: status.Warn, Blocks: status.BlocksRenting, Notify: "renting",
		Title:   "Verda quota reached",
		Summary: "A GPU machine is needed, but your Verda quota doesn't allow another.",
		Advice:  "In the Verda console, delete machines and volumes that you don't need, including those in the trash, or request a higher quota. An increase takes about one business day.",
		Button:  openVerdaConsole,
	})
	RentalsUnreachable = declare(Kind{
		Code: "rentals-unreachable", Level: status.Fail, Blocks: status.BlocksRenting, Notify: "renting paused",
		Title:   "Rented machines can't connect",
		Summary: "{Detail}",
		Advice:  "Check Tailscale and the workshop's web address. The workshop will keep trying. To try again now, add a GPU.",
		Button:  action("rent-machine", "renting.rent", "Add a GPU"),
	})
	RentingElsewhere = declare(Kind{
		Code: "renting-elsewhere", Level: status.Warn, Notify: "stock",
		Title:   "Renting in another location",
		Summary: "{Detail}",
		Advice:  "{value}",
		Button:  editRenting, Alternative: viewRented,
	})
	RentingWithoutVolume = declare(Kind{
		Code: "renting-without-volume", Level: status.Warn, Notify: "stock",
		Title:   "Renting without the shared volume",
		Summary: "{Detail}",
		Advice:  "The Machines page shows what failed. Once that is fixed, save the Budget and GPUs form, and the next machine will try the volume again.",
		Button:  viewRented, Alternative: editRenting, CausedBy: []*Kind{VolumeDeleted},
	})
	VolumeDetached = declare(Kind{
		Code: "volume-detached", Level: status.Fail, Notify: "detached {name}",
		Title:   "{name} lost the shared volume",
		Summary: "Verda stopped listing {name} on the shared volume after the workshop attached it to another machine.",
		Advice:  "Share the volume with {name} again in the Verda console.",
		Button:  openVerdaConsole,
	})
	LessMemoryThanRehearsed = declare(Kind{
		Code: "less-memory-than-rehearsed", Level: status.Warn,
		Title:   "Your class's GPU may be too small",
		Summary: "The GPU for your class may run out of memory: {value}.",
		Advice:  "Open Budget and GPUs to allow a larger GPU, or to retry it after a failure. Then rehearse again.",
		Button:  editRenting,
	})
	RentalOverPrice = declare(Kind{
		Code: "rental-over-price", Level: status.Warn, Notify: "price {name}",
		Title:   "{name} costs more than your price",
		Summary: "{Detail}",
		Advice:  "It is kept while it is needed. Release it to have a cheaper machine rented, or raise the price in Budget and GPUs.",
		Button:  viewRented, Alternative: editRenting,
	})
	RentingUnaffordable = declare(Kind{
		Code: "renting-unaffordable", Level: status.Warn, Blocks: status.BlocksRenting, Notify: "renting",
		Title:   "Can't rent a GPU machine",
		Summary: "A GPU machine is needed, but too little of the budget is left to rent one.",
		Advice:  "Raise the budget to continue renting.",
		Admin:   cure.RaiseBudget, Button: setBudget,
	})
	PracticeWaiting = declare(Kind{
		Code: "practice-waiting", Level: status.Warn, Blocks: status.BlocksRenting, Notify: "practice",
		Title:   "Jobs outside class are waiting",
		Summary: "Jobs outside class are waiting, because {value}.",
		Advice:  "To run them before the next class, {label}, or add a GPU yourself.",
		Button:  setBudget, Alternative: action("rent-machine", "renting.rent", "Add a GPU"),
	})
	NoOnDemandFallback = declare(Kind{
		Code: "no-on-demand-fallback", Level: status.Warn,
		Title:   "No fallback for spot GPUs",
		Summary: "{Detail}",
		Advice:  "Raise the highest hourly price in Budget and GPUs. You only pay the on-demand price while spot isn't available.",
		Button:  editRenting,
	})
	VolumeDeleted = declare(Kind{
		Code: "volume-deleted", Level: status.Fail, Blocks: status.BlocksRenting, Notify: "volume deleted",
		Title:   "The shared volume was deleted",
		Summary: "Your shared volume {label} has been deleted at Verda. This also happens when the balance reaches zero.",
		Advice:  "Top up your balance if needed, and restore the volume from the trash in the Verda console within 96 hours. Otherwise, choose another volume in Budget and GPUs.",
		Button:  openVerdaConsole, Alternative: editRenting,
	})
	NoStockForClass = declare(Kind{
		Code: "no-stock-for-class", Level: status.Warn, Notify: "stock",
		Title:   "No GPUs in stock for the class",
		Summary: "A class starts soon, but every GPU that your renting settings allow is sold out.",
		Advice:  adviceForSoldOut,
		Button:  editRenting,
	})
	RentalFailed = declare(Kind{
		Code: "rental-failed", Level: status.Warn, Notify: "rental {name}",
		Title:   "{name} failed and was released",
		Summary: "The rented machine {name} was released because {value}.",
		Advice:  "If another machine is needed, the workshop tries the other GPU types and locations that your settings allow.",
		Admin:   cure.TryOneMachine, Button: viewRented,
	})
	RentalNotDeleted = declare(Kind{
		Code: "rental-not-deleted", Level: status.Fail, Notify: "still on {name}",
		Title:   "Can't delete {name}",
		Summary: "The rented machine {name} or its disk couldn't be deleted, and may still be billed.",
		Advice:  "The workshop will keep trying. If this continues, delete the machine and its disk in the Verda console. Keep the shared volume.",
		Admin:   cure.DeleteAtVerda, Button: viewRented,
	})
	RentalStillBilled = declare(Kind{
		Code: "rental-still-billed", Level: status.Warn, Notify: "still on {name}",
		Title:   "{name} is still being billed",
		Summary: "{Detail}",
		Advice:  "The machine will be deleted once its jobs have finished and their results are stored, or after two hours. To delete it sooner, cancel those jobs.",
		Admin:   cure.StopItsJobs, Button: viewRented,
	})
	RentalKeptForResults = declare(Kind{
		Code: "rental-kept-for-results", Level: status.Fail, Notify: "results on {node}",
		Title:   "Free up space by {value}",
		Summary: "{Detail}",
		Advice:  "Free up space on the server so that the results can be stored.",
		Admin:   cure.LargerDisk, Button: freeSpace,
	})
	AdoptedUnusable = declare(Kind{
		Code: "adopted-unusable", Level: status.Fail, Notify: "adopted {name}",
		Title:   "Release or repair {name}",
		Summary: "The adopted machine {name} is still being billed, but can't run jobs because {value}.",
		Advice:  "Ask your administrator to repair it, or release it on the Machines page, which permanently deletes the machine and its disk.",
		Admin:   cure.ReleaseAdopted, Button: viewRented,
	})
)

// The results of a dry run.
var (
	DryRunFailed = declare(Kind{
		Code: "dry-run-failed", Level: status.Fail, Blocks: status.BlocksRenting, Notify: "dry run {name}", Check: CheckRenting,
		Title:   "Can't rent {label}",
		Summary: "No GPU machine can be rented: {value}.",
		Advice:  "Correct this in Budget and GPUs or the Verda console.",
		Admin:   cure.FixRenting, Button: editRenting, CausedBy: []*Kind{VolumeDeleted},
	})
	DryRunTypeFailed = declare(Kind{
		Code: "dry-run-type-failed", Level: status.Warn, Notify: "dry run {name}", Check: CheckRenting,
		Title:   "Can't rent {label}",
		Summary: "The workshop can't rent {label}: {value}.",
		Advice:  "Choose another GPU type or image in Budget and GPUs.",
		Admin:   cure.FixRenting, Button: editRenting,
	})
	DryRunNoLocation = declare(Kind{
		Code: "dry-run-no-location", Level: status.Warn, Notify: "dry run location", Check: CheckRenting,
		Title:   "No machines in {name}",
		Summary: "Verda offers no machines in the location that your renting settings require.",
		Advice:  "Choose another location or shared volume in Budget and GPUs.",
		Admin:   cure.FixRenting, Button: editRenting,
	})
	DryRunSmallDisk = declare(Kind{
		Code: "dry-run-small-disk", Level: status.Warn, Notify: "dry run space", Check: CheckRenting,
		Title:   "The models won't fit",
		Summary: "{Detail}",
		Advice:  "Clear the disk size in Budget and GPUs to have it sized for the models.",
		Admin:   cure.EnlargeDisk, Button: editRenting,
	})
	DryRunSmallVolume = declare(Kind{
		Code: "dry-run-small-volume", Level: status.Warn, Notify: "dry run space", Check: CheckRenting,
		Title:   "The models won't fit",
		Summary: "{Detail}",
		Advice:  "Enlarge the shared volume in the Verda console, or remove templates that you don't need.",
		Admin:   cure.EnlargeVolume, Button: viewTemplates,
	})
	DryRunUnfinished = declare(Kind{
		Code: "dry-run-unfinished", Level: status.Warn, Check: CheckRenting, Unchecked: true,
		Title:   "Renting wasn't checked",
		Summary: "The workshop couldn't check whether machines can be rented.",
		Advice:  "Check again in a minute. If this continues, see Renting on the Plan page.",
		Admin:   cure.RepeatTheDryRun, Button: viewRenting,
	})
)

// Serverless containers.
var (
	ContainersPaused = declare(Kind{
		Code: "containers-paused", Level: status.Fail, Blocks: status.BlocksRenting, Notify: "renting paused",
		Title:   "Containers are paused",
		Summary: "{Detail}",
		Advice:  "Check the deployment in the Verda console, or choose Machines in Budget and GPUs.",
		Admin:   cure.CheckScaling, Button: editRenting,
	})
	ContainersLimited = declare(Kind{
		Code: "containers-limited", Level: status.Warn, Blocks: status.BlocksRenting, Notify: "renting",
		Title:   "Can't add another container",
		Summary: "The workshop is using fewer containers than it needs, because {value}.",
		Advice:  "It will keep trying. To get more GPUs now, choose Machines in Budget and GPUs.",
		Button:  editRenting, Alternative: openVerdaConsole,
	})
	ContainerNotStarting = declare(Kind{
		Code: "container-not-starting", Level: status.Warn,
		Title:   "{name} hasn't started yet",
		Summary: "The container {name} hasn't started yet. {value}",
		Advice:  "The Machines page shows the end of its log. It will be released if it doesn't start in time.",
		Button:  viewRented, Alternative: openVerdaConsole,
	})
	ContainersNotScaled = declare(Kind{
		Code: "containers-not-scaled", Level: status.Fail, Blocks: status.BlocksRenting, Notify: "replicas",
		Title:   "Can't scale the containers",
		Summary: "The workshop can't start or stop GPU containers at Verda.",
		Advice:  "The workshop will keep trying. Check the deployment's minimum replica count in the Verda console, and set it to 0 if nobody needs a GPU.",
		Admin:   cure.CheckScaling, Button: viewRented,
	})
	ContainersLinger = declare(Kind{
		Code: "containers-linger", Level: status.Warn, Notify: "scale-down",
		Title:   "Idle containers stay running too long",
		Summary: "Idle GPU containers keep running for more than five minutes, and you're billed for that time.",
		Advice:  "Set the deployment's scale-down delay to 300 seconds or less in the Verda console.",
		Admin:   cure.ShortenDelay, NoButton: needsVerdaConsole,
	})
	WakeUnprotected = declare(Kind{
		Code: "wake-unprotected", Level: status.Warn, Notify: "wake at Verda",
		Title:   "Verda may interrupt jobs",
		Summary: "Verda isn't connected, so the workshop can't keep it from stopping a GPU container in the middle of a job.",
		Advice:  "Connect Verda on the Connections page.",
		Admin:   cure.VerdaCredentials, Button: openConnections,
	})
	WakeNeedsUpgrade = declare(Kind{
		Code: "wake-needs-upgrade", Level: status.Warn, Notify: "wake at Verda",
		Title:   "Verda may interrupt jobs",
		Summary: "Verda can stop a GPU container in the middle of a job, because some machines run an older version of ComfyuME.",
		Advice:  "Ask your administrator to upgrade every machine.",
		Admin:   cure.UpgradeOthers, Button: viewMachines,
	})
	WakeDeploymentMissing = declare(Kind{
		Code: "wake-deployment-missing", Level: status.Warn, Notify: "wake at Verda",
		Title:   "Verda may interrupt jobs",
		Summary: "Your GPU containers aren't in the connected Verda project, so Verda can stop them in the middle of a job.",
		Advice:  "Connect Verda with credentials from the project that has the containers.",
		Admin:   cure.UseDeployment, AdminArg: "{name}", Button: openConnections,
	})
	WakeFailing = declare(Kind{
		Code: "wake-failing", Level: status.Warn, Notify: "task wake",
		Title:   "Can't start GPUs automatically",
		Summary: "A GPU is needed, but the request to start one keeps failing.",
		Advice:  "The workshop will keep trying. If this continues, tell your administrator.",
		Admin:   cure.CheckWake, NoButton: needsAdministrator,
	})
)

// The timetable and the other background tasks.
var (
	FewerGPUsThanPlanned = declare(Kind{
		Code: "fewer-gpus-than-planned", Level: status.Warn, Notify: "warm-up",
		Title:   "Fewer GPUs than planned",
		Summary: "{Detail}",
		Advice:  "Start a GPU machine, or add a new one.",
		Admin:   cure.AddGPU, Button: addMachine,
	})
	FewerRentedThanPlanned = declare(Kind{
		Code: "fewer-rented-than-planned", Level: status.Warn, Notify: "warm-up",
		Title:   "Fewer GPUs than planned",
		Summary: "{Detail}",
		Advice:  "See the Machines page for each machine's progress.",
		Button:  viewRented,
		CausedBy: []*Kind{
			VerdaDisconnected, VerdaRejected, RentingPaused, RentalsUnreachable, RentingFailing, RentingSoldOut, RentingNoFunds,
			RentingOverQuota, RentingUnaffordable, DryRunFailed, ContainersPaused, ContainersNotScaled, ContainersLimited,
		},
	})
	MaximumBelowTimetable = declare(Kind{
		Code: "maximum-below-timetable", Level: status.Warn,
		Title:   "Machine limit is below the timetable",
		Summary: "{Detail}",
		Advice:  "Raise the maximum in Budget and GPUs, or plan fewer machines.",
		Button:  editRenting, Alternative: viewTimetable,
	})
	BackgroundTaskFailing = declare(Kind{
		Code: "background-task-failing", Level: status.Warn, Notify: "task {name}",
		Title:   "A background task is failing",
		Summary: "The server's “{name}” background task keeps failing.",
		Advice:  "The workshop will keep trying. If this continues, tell your administrator.",
		Admin:   cure.SeeLeaderLog, NoButton: needsAdministrator,
	})
)
