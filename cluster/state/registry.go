package state

import (
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

// baseLevel is the level of this release; see Level. What each brought:
//
//	1  the first release in which nodes share a table
//	2  what the mode fair needs, and a class: a job's models and form
//	3  limits of disk space, and the removing of files
//	4  the packs of custom nodes whose files pages get; prices
//	5  codes in place of sentences (see before5.go)
//	6  the classroom: handouts, messages, hands, looks; people have full names, GPUs numbers; takes, dailies, the catalogue
//	7  operations: software, the rehearsal, the timetable, the ledger
//	8  results from a job's workspace: exact names, fingerprints, companions, new inputs
//	9  renting: settings, rented machines, a budget of zero, the display rate; pinned ComfyUI releases
//	10 posters and proxies may follow the end of their job; costs exempt from a budget; the replica count to restore
//	11 shared takes, comments and the screening playlist; the course and its archives; templates' sources for models, titles and thumbnails
//	12 job history in course archives
//	13 the image to rent; why a rented machine failed; a budget's entered currency; the rental check; offloaded files; connections
//	14 removing a person with their files also removes their messages, handouts, consent, requests, limits and usage; connections' test results; first sign-ins; blocked jobs; class defaults
//	15 the highest hourly price; rentals without the shared volume; replacements; second takes in rehearsals; the record of imports; lost files; conditional writes; former class defaults
//	16 one deployment for each container; when the renting settings changed; forks and recovered work; flat rehearsal results
//	17 one job's takes are numbered by Save node; a rehearsal's draft; a full render can wait for the shot that it continues; overriding a low balance; a rental check's retries; machines for paid services; rewinding table time; a stopped machine keeps its pause
//	18 a finished job says whether its result came from the cache; overriding a low balance for a night; a full render can be a version of its draft; who removed a share or a comment
//	19 a rehearsal records that a template ran out of memory; a job that is cancelled while it waits keeps its request; a restored share keeps its ID
const baseLevel = 19

// ConditionalWritesLevel is the level from which every server checks files.PutDoc's IfRevision.
const ConditionalWritesLevel = 15

// PaidMachinesLevel is the level from which every server stores Node.PaidServices.
const PaidMachinesLevel = 17

// RentalDetailsLevel is the level from which every server stores the image to rent, the cause of a
// rented machine's failure, and the currency in which a budget was entered.
const RentalDetailsLevel = 13

// ArchivedJobsLevel is the level from which a participant's job history is archived and restored.
const ArchivedJobsLevel = 12

// LateProxiesLevel is the level from which a finished job still accepts posters and proxies.
const LateProxiesLevel = 10

// ExemptCostsLevel is the level from which every server leaves exempt rentals out of the budget.
const ExemptCostsLevel = 10

// RestoredReplicasLevel is the level from which every server can read the replica count that is
// recorded with a scaled deployment, and restores it.
const RestoredReplicasLevel = 10

// rows is every command there is, one row each: its type, the level at which it may
// first be proposed, the table that applies it, on whose word, and what the audit says.
// Nothing else lists commands. Released rows stay.
func rows() []command {
	return append([]command{
		row[Noop](1, planNothing, Core, harmless),
		row[SetLevel](1, planLevel, Core, harmless),
		row[Checkpoint](1, planLevel, Core, harmless),
		row[RewindTime](17, planRewindTime, Core),
		row[PutNode](1, planNodes, Worker, harmless),
		row[LeaveNode](1, planNodes, Worker, audited(func(m *Machine, c *LeaveNode) note { return names(m.nodeName(c.ID)) }, "removed machine %s")),
		row[DrainNode](1, planNodes, Instructor, audited(func(m *Machine, c *DrainNode) note { return names(m.nodeName(c.ID)).or(c.Undo) }, "paused new jobs on machine %s", "resumed jobs on machine %s")),
		row[SetPaidOnly](13, planNodes, Instructor, audited(func(_ *Machine, c *SetPaidOnly) note { return names(string(c.Worker)).or(c.Undo) }, "reserved worker %s for paid services", "made worker %s a GPU again")),
		row[SetStandby](15, planNodes, Core, harmless),
		row[Acted](1, planActed, Instructor, below(codes, (*Acted).spelled), audited(func(_ *Machine, c *Acted) note { return c.note() }, actedWords...)),

		row[SetMode](1, planSettings, Instructor, audited(func(_ *Machine, c *SetMode) note { return names(c.Mode) }, "set the queue order to %s")),
		row[SetPause](1, planSettings, Instructor, audited(notePause, "paused %s", "resumed %s", "paused %s: %s")),
		row[SetInstructor](1, planSettings, Core, audited(func(*Machine, *SetInstructor) note { return note{} }, "set the instructor's password")),
		row[SetClass](2, planSettings, Instructor, audited(noteClass, "set the class mode to %s", "set the class mode to %s (jobs per participant: %d)", "set the class mode to %s until %s UTC", "set the class mode to %[1]s (jobs per participant: %[3]d) until %[2]s UTC")),
		row[SetQuota](2, planSettings, Instructor, audited(func(_ *Machine, c *SetQuota) note {
			return person(c.Quota.User).with(c.Quota.Queued, c.Quota.Running, c.Quota.Minutes)
		}, "set limits for %s: %d queued, %d running, %d GPU minutes a day", "set limits for everyone: %d queued, %d running, %d GPU minutes a day")),
		row[SetBoost](2, planSettings, Instructor, audited(func(m *Machine, c *SetBoost) note { return names(string(c.User)).or(c.Until <= m.now) }, "prioritised %s's jobs", "stopped prioritising %s's jobs")),
		row[SetDisk](3, planSettings, Instructor, audited(func(_ *Machine, c *SetDisk) note { return person(c.User).with(c.Bytes / 1e6) }, "set the storage quota for %s to %d MB", "set the storage quota for everyone to %d MB")),
		row[SetOption](6, planSetOption, Instructor, audited(noteOption, "set %s to %s", "reset the setting %s")),
		row[RecordImport](15, planSettings, Core, harmless),
		row[FreeSpace](13, planSettings, Instructor, audited(noteFreeSpace, "permanently deleted some of %s's files (%d in total)", "freed disk space, ending Undo for deleted takes (%d in total)")),

		row[PutOffloaded](13, planOffloaded, Core, harmless),
		row[ForgetOffloaded](13, planOffloaded, Core, harmless),
		row[SweepOffloaded](13, planOffloaded, Core, harmless),
		row[RecordHistories](16, planHistories, Core),
		row[MarkLost](15, planLost, Core, harmless),

		row[PutConnection](13, planConnections, Instructor, below(14, withoutConnectionTest), audited(noteConnection, "saved the %s connection", "created and downloaded a new recovery kit")),
		row[RemoveConnection](13, planConnections, Instructor, audited(func(_ *Machine, c *RemoveConnection) note { return names(c.Name) }, "removed the %s connection")),
		row[RecordConnectionTest](14, planConnections, Core, harmless),

		row[jobs.Submit](1, planJobs, Core, harmless, below(2, withoutForm), below(6, withoutRecipe), below(13, withoutProvenance), below(13, withoutPaidOnly), below(15, withoutWork), audited(func(_ *Machine, c *jobs.Submit) note { return names(c.ID.String()) }, "queued job %s")),
		row[jobs.Assign](1, planJobs, Core, harmless),
		row[jobs.Started](1, planJobs, Worker, harmless, below(4, withoutPrice)),
		row[jobs.GpuDone](1, planJobs, Worker, harmless),
		row[jobs.Finish](1, planJobs, Worker, below(codes, (*jobs.Finish).Spelled), below(13, (*jobs.Finish).WithoutPhases), below(15, withoutKeptBody), below(18, withoutCached), harmless),
		row[jobs.Requeue](1, planJobs, Worker, below(codes, (*jobs.Requeue).Spelled)),
		row[jobs.Cancel](1, planJobs, Core, below(codes, (*jobs.Cancel).Spelled), audited(func(_ *Machine, c *jobs.Cancel) note { return these(c.IDs) }, "cancelled job %s", "cancelled %d jobs")),
		row[jobs.Forget](1, planJobs, Core),
		row[jobs.Hold](1, planJobs, Worker, below(codes, (*jobs.Hold).Spelled)),
		row[jobs.Release](1, planJobs, Core),
		row[jobs.Front](1, planJobs, Instructor, audited(func(_ *Machine, c *jobs.Front) note { return these(c.IDs) }, "moved job %s to the front", "moved %d jobs to the front")),
		row[jobs.Move](6, planJobs, Instructor, audited(noteMove, "moved job %s ahead of job %s", "moved job %s to the back", "moved %[2]d jobs ahead of job %[1]s", "moved %d jobs to the back", "returned job %s to its original position", "returned %d jobs to their original positions")),
		row[jobs.Adopt](1, planJobs, Core, below(codes, (*jobs.Adopt).Spelled), audited(func(_ *Machine, c *jobs.Adopt) note { return names().with(int64(len(c.Rows))) }, "recovered jobs (%d in total)")),
		row[jobs.Now](2, planJobs, Instructor, audited(func(_ *Machine, c *jobs.Now) note { return these(c.IDs) }, "marked job %s to run now", "marked %d jobs to run now")),
		row[jobs.Preempt](2, planJobs, Core, below(codes, (*jobs.Preempt).Spelled), audited(func(_ *Machine, c *jobs.Preempt) note { return names(c.Lease.Job.String(), string(c.Reason)) }, "stopped job %s: %s")),
		row[jobs.Clear](6, planJobs, Instructor),

		row[files.PutDoc](1, planFiles, Core, below(ConditionalWritesLevel, withoutRevision)),
		row[files.DeleteDoc](1, planFiles, Core),
		row[files.MoveDoc](1, planFiles, Core),
		row[files.PutSettings](1, planFiles, Core),
		row[files.PutInput](1, planFiles, Core),
		row[files.PutOutputs](1, planFiles, Worker, below(6, (*files.PutOutputs).WithoutProxies)),
		row[files.Adopt](1, planFiles, Core, below(8, (*files.Adopt).WithoutOrigins)),
		row[files.Expire](1, planFiles, Core),
		row[files.Remove](3, planFiles, Core),
		row[files.Clear](6, planFiles, Instructor),
		row[files.Discard](6, planFiles, Core),
		row[files.PutResults](8, planFiles, Worker),

		row[people.Put](1, planPeople, Core, audited(func(_ *Machine, c *people.Put) note { return names(string(c.Name)) }, "set the password for %s")),
		row[people.Disable](1, planPeople, Instructor, audited(func(_ *Machine, c *people.Disable) note { return names(string(c.Name)).or(c.Undo) }, "disabled %s", "enabled %s")),
		row[people.Visit](1, planPeople, Core),
		row[people.SignIn](14, planPeople, Core),
		row[people.Give](1, planPeople, Core, audited(func(_ *Machine, c *people.Give) note { return names(string(c.Name)).or(c.Pass.Kind == people.Link) }, "created an API token for %s", "created a sign-in link for %s")),
		row[people.Redeem](1, planPeople, Core),
		row[people.EndPass](1, planPeople, Core, audited(notePass, "revoked %[1]s's %[2]s", "revoked a sign-in link for %s", "signed %s out everywhere")),

		row[people.Given](6, planPeople, Core, harmless),
		row[people.GiveCard](6, planPeople, Core, audited(noteCard, "added %s", "gave %s a new password and sign-in card", "gave %s a new sign-in card")),
		row[people.Remove](6, planPeople, Instructor, audited(func(_ *Machine, c *people.Remove) note { return names(string(c.Name)).or(c.Files) }, "removed %s", "removed %s and all their files")),
		row[people.Call](6, planPeople, Instructor, audited(func(_ *Machine, c *people.Call) note { return names(string(c.Name), c.Title) }, "changed %s's display name to %s")),
		row[people.PutAssistant](11, planPeople, Instructor, audited(func(_ *Machine, c *people.PutAssistant) note { return names(string(c.Name)).or(c.New) }, "gave the assistant %s a new password and sign-in card", "added the assistant %s")),
		row[people.RemoveAssistant](11, planPeople, Instructor, audited(func(_ *Machine, c *people.RemoveAssistant) note { return names(string(c.Name)) }, "removed the assistant %s")),

		row[models.PutWorker](1, planModels, Worker),
		row[models.ForgetWorker](1, planModels, Core),
		row[models.SetPack](4, planModels, Core, audited(notePack, "allowed scripts from node pack %s (checksum %s)", "blocked scripts from node pack %s")),
		row[models.SetNumbers](6, planModels, Core, harmless),

		row[classroom.HandOut](6, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.HandOut) note { return toWhom(c.Handout.To, c.Handout.Name) }, "sent the workflow %s to everyone", "sent the workflow %s to %s", "sent the workflow %s to %d people")),
		row[classroom.Recall](6, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.Recall) note { return names().with(c.Number) }, "retracted handout %d")),
		row[classroom.Opened](6, planClassroom, Core, harmless),
		row[classroom.SetLesson](6, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.SetLesson) note {
			if c.Undo {
				return note{way: 1}
			}
			return names(c.Name)
		}, "started the lesson %s", "ended the lesson")),
		row[classroom.Say](6, planClassroom, Instructor, audited(noteSay, "announced to everyone: %s", "sent a message to %[2]s: %[1]s", "sent a message to %[2]d people: %[1]s", "retracted a message")),
		row[classroom.RaiseHand](6, planClassroom, Core, harmless),
		row[classroom.SetLooks](6, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.SetLooks) note { return note{}.or(c.Undo) }, "turned on the \"View workspaces without asking\" setting", "turned off the \"View workspaces without asking\" setting")),
		row[classroom.AllowLook](6, planClassroom, Core),
		row[classroom.LookAt](6, planClassroom, Instructor, audited(func(m *Machine, c *classroom.LookAt) note {
			if c.Results {
				return note{2, []string{string(c.User)}, nil}
			}
			return names(string(c.User)).or(!m.class.MayLook(c.User, m.now))
		}, "viewed %s's workspace", "asked to view %s's workspace", "viewed %s's results")),
		row[classroom.SetFolder](6, planClassroom, Core, harmless),
		row[classroom.SetTemplateTitle](11, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.SetTemplateTitle) note { return names(c.Name) }, "changed the title of the template %s")),
		row[classroom.SetTemplateThumbnail](11, planClassroom, Core, harmless),
		row[classroom.PutTemplate](13, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.PutTemplate) note { return names(c.Name).or(c.Replace) }, "added the template %s", "replaced the template %s")),
		row[classroom.RemoveTemplate](13, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.RemoveTemplate) note { return names(c.Name) }, "removed the template %s")),
		row[classroom.MarkTemplateQueued](13, planClassroom, Core, harmless),
		row[classroom.OrderTemplates](13, planClassroom, Instructor, audited(func(*Machine, *classroom.OrderTemplates) note { return note{} }, "changed the order of the templates")),
		row[classroom.HideTemplate](13, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.HideTemplate) note { return names(c.Name).or(c.Hidden) }, "made the template %s visible", "hid the template %s")),
		row[classroom.SetTemplateResult](13, planClassroom, Core, harmless),
		row[classroom.SetTemplateForm](13, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.SetTemplateForm) note { return names(c.Name) }, "changed the form of the template %s")),
		row[classroom.SetTemplateCapture](14, planClassroom, Core),
		row[classroom.SetTemplatePurpose](14, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.SetTemplatePurpose) note { return names(c.Name) }, "changed the purpose of the template %s")),
		row[classroom.SetTemplateSettings](14, planClassroom, Instructor, audited(func(_ *Machine, c *classroom.SetTemplateSettings) note { return names(c.Name) }, "changed More settings for the template %s")),

		row[takes.SetMark](6, planTakes, Core, harmless),
		row[takes.SetNote](6, planTakes, Core, harmless),
		row[takes.RenameShot](13, planTakes, Core, harmless),
		row[takes.MoveTakes](13, planTakes, Core),
		row[takes.SetVersion](18, planTakes, Core),

		row[sharing.Put](11, planSharing, Core, below(13, withoutUncleaned), below(19, withoutShareID)),
		row[sharing.Withdraw](11, planSharing, Core, audited(func(_ *Machine, c *sharing.Withdraw) note { return names().with(c.Share) }, "withdrew shared take %d")),
		row[sharing.SetPlaylist](11, planSharing, Instructor),
		row[sharing.AddComment](11, planSharing, Core),
		row[sharing.RemoveComment](11, planSharing, Core, audited(func(_ *Machine, c *sharing.RemoveComment) note { return names().with(c.Share) }, "deleted a comment on shared take %d")),
		row[sharing.Recover](16, planSharing, Core),
		row[sharing.MarkRead](11, planSharing, Core, harmless),
		row[sharing.Clear](11, planSharing, Instructor, audited(func(_ *Machine, c *sharing.Clear) note { return person(c.User) }, "cleared %s's shared takes and comments", "cleared all shared takes and comments")),

		row[course.Edit](11, planCourse, Instructor, audited(func(*Machine, *course.Edit) note { return note{} }, "changed the course details")),
		row[course.SetDefaults](14, planCourse, Instructor, below(15, withoutFormerDefaults), audited(func(*Machine, *course.SetDefaults) note { return note{} }, "changed the class defaults")),
		row[course.End](11, planCourse, Instructor, audited(func(m *Machine, _ *course.End) note { return note{}.or(m.course.Ending.At < m.now) }, "ended the course", "changed when download access ends")),
		row[course.Resume](11, planCourse, Instructor, audited(func(*Machine, *course.Resume) note { return note{} }, "reopened the course")),
		row[course.Archive](11, planCourse, Core, audited(func(m *Machine, _ *course.Archive) note { return names().with(int64(len(m.course.Archives))) }, "archived course %d")),
		row[course.Restore](11, planCourse, Instructor, audited(func(_ *Machine, c *course.Restore) note { return names(string(c.User), string(c.As)).with(c.Course) }, "restored %[1]s from course %[3]d as %[2]s")),
		row[course.RestorePart](11, planCourse, Core, harmless),
		row[course.Report](11, planCourse, Core, harmless),

		row[dailies.Ask](6, planDailies, Core, below(13, withoutWishProvenance), below(15, withoutWishWork), below(17, withoutJoin)),
		row[dailies.Release](17, planDailies, Core),
		row[dailies.Withdraw](6, planDailies, Core),
		row[dailies.Begin](6, planDailies, Core, harmless),
		row[dailies.Yield](6, planDailies, Core),
		row[dailies.SetNight](6, planDailies, Instructor, audited(func(_ *Machine, c *dailies.SetNight) note { return note{}.or(c.Until == 0) }, "scheduled overnight renders", "stopped overnight renders")),

		row[catalogue.Put](6, planCatalogue, Core, below(ModelSourcesLevel, (*catalogue.Put).WithoutSources), below(RentalDetailsLevel, withoutNeedsProof), below(catalogue.VolumeLevel, withoutBucket), audited(noteModel, catalogue.Deeds()...)),
		row[catalogue.Hold](6, planCatalogue, Core, below(catalogue.VolumeLevel, withoutVolume), harmless),
		row[catalogue.SetTerms](6, planCatalogue, Instructor, audited(func(*Machine, *catalogue.SetTerms) note { return note{} }, "changed the model download settings")),

		row[operations.SetSoftware](7, planOperations, Core, below(PackBuildsLevel, withoutPackBuilds), audited(noteSoftware, operations.Deeds()...)),
		row[operations.SetRehearsal](7, planOperations, Core, below(14, withoutProofs), below(operations.SecondTakeLevel, withoutSecondTakes), below(16, withoutFlatResults), below(17, withoutRehearsalDrafts), below(19, withoutOutOfMemory), audited(func(_ *Machine, c *operations.SetRehearsal) note { return note{}.or(c.Ended != 0) }, "started a rehearsal", "stopped the rehearsal")),
		row[operations.SetTimetable](7, planOperations, Core, below(plannedForLevel, withoutPlannedFor), audited(func(*Machine, *operations.SetTimetable) note { return note{} }, "changed the timetable")),
		row[operations.SetBudget](7, planOperations, Instructor, below(RentalDetailsLevel, withoutEnteredAmount), audited(func(_ *Machine, c *operations.SetBudget) note { return note{}.or(c.Amount == 0) }, "set the budget", "removed the budget")),
		row[operations.Meter](7, planOperations, Core, harmless, audited(func(*Machine, *operations.Meter) note { return note{} }, "set a machine's price")),

		row[operations.SetRenting](9, planOperations, Instructor, below(RentalDetailsLevel, withoutImage), below(operations.MaxPriceLevel, withoutMaxPrice), below(operations.RentalHistoryLevel, withoutSaved), below(operations.SpendingRuleLevel, withoutBalanceOverride), below(18, withoutNightOverride), audited(func(_ *Machine, c *operations.SetRenting) note { return note{}.or(!c.On) }, "enabled or updated GPU renting", "disabled GPU renting")),
		row[operations.PutRented](9, planOperations, Core, below(RentalDetailsLevel, withoutFailure), below(operations.MaxPriceLevel, withoutPlacement), below(operations.RentalHistoryLevel, withoutProven), audited(noteRented, "requested machine %s from Verda", "adopted machine %s", "released machine %s", "finished deleting machine %s")),
		row[operations.SetBlockedJobs](operations.BlockedJobsLevel, planOperations, Core, harmless),
		row[operations.SetManagedDeployment](operations.ContainersLevel, planOperations, Core, audited(func(*Machine, *operations.SetManagedDeployment) note { return note{} }, "removed the container deployment")),
		row[operations.SetScaled](9, planOperations, Core, harmless),
		row[operations.SetZeroBudget](9, planOperations, Instructor, audited(func(*Machine, *operations.SetZeroBudget) note { return note{} }, "set the budget to zero")),
		row[operations.SetDisplayRate](9, planOperations, Instructor, audited(func(_ *Machine, c *operations.SetDisplayRate) note { return note{}.or(c.Rate == 0) }, "set the exchange rate", "removed the exchange rate")),
		row[operations.SetRentCheck](13, planOperations, Core, below(operations.SpendingRuleLevel, withoutRetries), audited(func(_ *Machine, c *operations.SetRentCheck) note { return note{}.or(len(c.Finished) > 0) }, "started a rehearsal on a rented GPU", "stopped the rehearsal on a rented GPU")),

		row[operations.PinRelease](9, planOperations, Core, audited(func(_ *Machine, c *operations.PinRelease) note {
			return names(c.Installation.Version).or(c.Fallback.Step != "")
		}, "pinned ComfyUI %s", "pinned ComfyUI %s because the newest release could not be used")),
		row[operations.UnpinRelease](9, planOperations, Core, audited(func(_ *Machine, c *operations.UnpinRelease) note { return names(c.Version) }, "cleared the pinned commit and libraries of ComfyUI %s")),
	}, nextRows()...)
}

// Asker is on whose word a command may be proposed.
type Asker uint8

// The askers. Whoever it is, only a core node proposes.
const (
	Core       Asker = iota + 1 // a core node: of itself, or for somebody who signed in at its gateway
	Worker                      // also a machine that only runs jobs, of itself and of jobs that it holds
	Instructor                  // somebody who may steer the workshop, and whom the audit names
)

// command is a row of the registry.
type command struct {
	kind  cluster.Kind
	typ   reflect.Type
	level uint32
	table table // such as [planJobs]
	by    Asker

	harmless bool                                 // when applied twice: see harmless
	forms    []form                               // for older levels
	note     func(*Machine, cluster.Command) note // nil: it is not audited
	words    []string                             // of the audit, by note.way
}

// form is what a command is below a level.
type form struct {
	below uint32
	of    func(cluster.Command) cluster.Command
}

// table checks a command without changing anything and returns the change to make,
// which cannot fail. ch gets the keys of what will move.
type table func(m *Machine, cmd cluster.Command, actor string, ch *cluster.Change) (func() any, error)

type column func(*command)

// row makes a row. What every command must have are parameters.
func row[T any, C interface {
	*T
	cluster.Command
}](level uint32, in table, by Asker, more ...column) command {
	r := command{kind: C(new(T)).Kind(), typ: reflect.TypeFor[T](), level: level, table: in, by: by}
	for _, set := range more {
		set(&r)
	}
	return r
}

// harmless marks a command that may be applied twice: a submit is known by its id, a
// report by its epoch, and the rest says how things are. They are by far the most, so
// their answers are not remembered.
func harmless(r *command) { r.harmless = true }

// below gives what older levels do not know of a command another form for them: their
// builds would pass over it, and their tables differ.
func below[C cluster.Command](level uint32, adapt func(C) cluster.Command) column {
	return func(r *command) {
		r.forms = append(r.forms, form{level, func(c cluster.Command) cluster.Command { return adapt(c.(C)) }})
	}
}

// audited gives a command its line in the audit: what happened, as names and numbers,
// and the words for it. Words may be changed and added at the end, not taken away.
func audited[C cluster.Command](of func(*Machine, C) note, words ...string) column {
	return func(r *command) {
		r.words, r.note = words, func(m *Machine, c cluster.Command) note { return of(m, c.(C)) }
	}
}

// registry is the rows by kind.
type registry map[cluster.Kind]*command

// known is the registry of this build.
var known = sync.OnceValue(func() registry {
	r := registry{}
	for _, c := range rows() {
		r[c.kind] = &c
	}
	return r
})

// Commands lists every command of this build, one value each, by kind.
func Commands() (out []cluster.Command) {
	for _, r := range rows() {
		out = append(out, reflect.New(r.typ).Interface().(cluster.Command))
	}
	slices.SortFunc(out, func(a, b cluster.Command) int { return int(a.Kind()) - int(b.Kind()) })
	return out
}

// Since is the level at which a kind may first be proposed, 0 = this build does not know it.
func Since(k cluster.Kind) uint32 {
	if r := known()[k]; r != nil {
		return r.level
	}
	return 0
}

// AuditWords returns the formats of a kind's entries in the activity log, or nil if it leaves none.
func AuditWords(k cluster.Kind) []string {
	if r := known()[k]; r != nil {
		return slices.Clone(r.words)
	}
	return nil
}

// Allows refuses a command that is not for whoever asks. worker: a machine that only
// runs jobs asks; actor is the person who does, "" = nobody.
func Allows(k cluster.Kind, worker bool, actor string) error {
	r := known()[k]
	switch {
	case r == nil:
		return cluster.Errorf(cluster.Internal, "command kind %d is not registered", k)
	case worker && r.by != Worker:
		return cluster.Errorf(cluster.Forbidden, "a GPU-only machine cannot make this request")
	case r.by == Instructor && actor == "":
		return cluster.Errorf(cluster.Internal, "%s must be sent on behalf of a user, but no user was specified", r.typ)
	}
	return nil
}

// these are jobs in the audit: one by its name, more by their number.
func these(ids []jobs.ID) note {
	if len(ids) == 1 {
		return names(ids[0].String())
	}
	return names().or(true).with(int64(len(ids)))
}

func noteMove(_ *Machine, c *jobs.Move) note {
	n := these(c.IDs)
	if c.Own {
		n.way += 4
		return n
	}
	n.way *= 2
	if c.Before == (jobs.ID{}) {
		n.way++
		return n
	}
	n.names = append(n.names, c.Before.String())
	return n
}

// person is a user in the audit, or everybody.
func person(u cluster.User) note {
	if u == "" {
		return note{way: 1}
	}
	return names(string(u))
}

// toWhom is something that goes to everybody, to one person or to some, in the audit.
func toWhom(to []cluster.User, what string) note {
	switch len(to) {
	case 0:
		return names(what)
	case 1:
		return note{1, []string{what, string(to[0])}, nil}
	}
	return note{2, []string{what}, []int64{int64(len(to))}}
}

func noteSay(_ *Machine, c *classroom.Say) note {
	if c.Undo != 0 {
		return note{way: 3}
	}
	return toWhom(c.To, c.Text)
}

func notePack(_ *Machine, c *models.SetPack) note {
	if c.Files == "" {
		return names(c.Name).or(true)
	}
	return names(c.Name, c.Files.Short())
}

func noteOption(_ *Machine, c *SetOption) note {
	if c.Value == "" {
		return names(c.Key).or(true)
	}
	return names(c.Key, c.Value)
}

func notePause(_ *Machine, c *SetPause) note {
	if c.Why == "" || c.Undo {
		return names(string(c.Scope)).or(c.Undo)
	}
	return note{2, []string{string(c.Scope), c.Why}, nil}
}

func noteClass(_ *Machine, c *SetClass) note {
	n := names(c.Mode)
	if c.Until > 0 {
		n.way, n.names = 2, append(n.names, time.UnixMilli(c.Until).UTC().Format("15:04"))
	}
	if c.N > 0 {
		n.way, n.numbers = n.way+1, []int64{c.N}
	}
	return n
}

func noteCard(_ *Machine, c *people.GiveCard) note {
	n := names(string(c.Name))
	if !c.New {
		n.way = 2
	}
	return n.or(!c.New && c.Hash != "")
}

func notePass(_ *Machine, c *people.EndPass) note {
	switch {
	case c.All:
		return note{2, []string{string(c.Name)}, nil}
	case c.Pass.Kind == people.Link:
		return note{1, []string{string(c.Name)}, nil}
	}
	return names(string(c.Name), string(c.Pass.Kind))
}

func withoutForm(c *jobs.Submit) cluster.Command {
	older := *c
	older.Form, older.Models = "", nil
	return &older
}

func withoutRecipe(c *jobs.Submit) cluster.Command {
	older := *c
	older.Recipe = jobs.Recipe{}
	return &older
}

func withoutPrice(c *jobs.Started) cluster.Command { return &jobs.Started{Lease: c.Lease} }
