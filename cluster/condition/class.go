package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// The class, its pauses and its limits.
var (
	QueuePaused = declare(Kind{
		Code: "queue-paused", Level: status.Warn, Blocks: status.BlocksJobs,
		Title:   "Queue paused",
		Summary: "{Detail}",
		Advice:  "Jobs keep their positions until you resume the queue.",
		Admin:   cure.Resume, Button: action("resume-queue", "queue.resume", "Resume"),
	})
	InstructorOnly = declare(Kind{
		Code: "instructor-only", Level: status.Warn, Blocks: status.BlocksJobs,
		Title:   "Instructor only",
		Summary: "The class mode is Instructor only, so participants' jobs won't start.",
		Advice:  "Select Back to Normal in the top bar when they should.", NoButton: "the bar has the button",
	})
	PersonPaused = declare(Kind{
		Code: "person-paused", Level: status.Warn, Blocks: status.BlocksSomeJobs,
		Title:   "{label} paused",
		Summary: "Jobs from {label} were paused by {value}.",
		Advice:  "They keep their positions until you resume them.",
		Admin:   cure.ResumeScope, AdminArg: "user/{user}", Button: action("resume-person", "queue.resume", "Resume jobs"),
	})
	GPUPaused = declare(Kind{
		Code: "gpu-paused", Level: status.Warn, Blocks: status.BlocksGPU,
		Title:   "{label} paused",
		Summary: "New jobs on {label} were paused by {value}.",
		Advice:  "Resume jobs to use that GPU again.",
		Admin:   cure.ResumeScope, AdminArg: "worker/{worker}", Button: action("resume-worker", "queue.resume", "Resume jobs"),
	})
	MachinePaused = declare(Kind{
		Code: "machine-paused", Level: status.Warn, Blocks: status.BlocksGPU,
		Title:   "New jobs paused on {node}",
		Summary: "New jobs on {node} were paused by {value}.",
		Advice:  "Resume jobs to use that machine again.",
		Admin:   cure.Undrain, AdminArg: "{node}", Button: action("resume-machine", "machines.resume", "Resume jobs"),
	})
	ClassEnded = declare(Kind{
		Code: "class-ended", Level: status.Fail, Blocks: status.BlocksJobs, Check: "GPUs",
		Title:   "Class ended",
		Summary: "The class has ended, so new jobs won't start a paid GPU.",
		Advice:  "Add a class to the timetable to run more jobs.",
		Admin:   cure.SeeTimetable, Button: viewTimetable,
	})
	BetweenClasses = declare(Kind{
		Code: "between-classes", Informational: true, Level: status.Warn, Blocks: status.BlocksJobs, Check: "GPUs",
		Title:   "Class ended",
		Summary: "The class has ended, so new jobs won't start a paid GPU.",
		Advice:  "To run jobs now, rent a GPU or add a class to the timetable.",
		Admin:   cure.RentForNow, Button: action("rent-machine", "renting.rent", "Add a GPU"),
	})
	OvernightUnscheduled = declare(Kind{
		Code: "overnight-unscheduled", Level: status.Warn, Notify: "overnight-unscheduled",
		Title:   "{value} waiting",
		Summary: "No night is scheduled for {value}.",
		Advice:  "Overnight renders only start once you schedule them.",
		Admin:   cure.PlanDailies, Button: action("schedule-overnight", "queue.set-overnight", "Schedule overnight renders"),
	})
	CourseEnded = declare(Kind{
		Code: "course-ended", Informational: true, Level: status.Fail, Blocks: status.BlocksJobs, Check: "course",
		Title:   "Course ended",
		Summary: "The course has ended, so participants can't run jobs.",
		Advice:  "Reopen the course, or archive it to start the next one.",
		Button:  viewCourse,
	})
	EmptyClass = declare(Kind{
		Code: "empty-class", Level: status.Fail, Blocks: status.BlocksAccess, Check: "course",
		Title:   "No participants",
		Summary: "The workshop has no participants who can sign in.",
		Advice:  "Paste their names to create a sign-in card for each person.",
		Button:  action("add-people", "people.add", "Add people"), Steps: []string{"people"}, CausedBy: []*Kind{CourseEnded},
	})
	StorageQuotaReached = declare(Kind{
		Code: "storage-quota-reached", Level: status.Fail, Blocks: status.BlocksSomeJobs, Check: "quotas",
		Title:   "Storage quota reached",
		Summary: "There is no storage left for {value}.",
		Advice:  "Raise the storage quota, or ask them to delete some files.",
		Admin:   cure.DiskForAll, AdminArg: "{user}", Button: changeLimits,
	})
	GPUTimeReached = declare(Kind{
		Code: "gpu-time-reached", Level: status.Warn, Blocks: status.BlocksSomeJobs, Check: "quotas",
		Title:   "GPU time limit reached",
		Summary: "There is no GPU time left for {value}.",
		Advice:  "The allowance recovers over 24 hours, or you can raise the limit.",
		Admin:   cure.MoreGPUTime, AdminArg: "{user}", Button: changeLimits,
	})
	RequestRefused = declare(Kind{
		Code: "request-refused", Level: status.Warn,
		Summary:  "A recent request from {label} was refused.",
		Advice:   "Open their panel to see the reason.",
		NoButton: shownOnTile,
	})
	JobFailed = declare(Kind{
		Code: "job-failed", Level: status.Warn,
		Summary:  "The last job from {label} failed.",
		Advice:   "Open their panel to see the error and retry the job.",
		NoButton: shownOnTile,
	})
	MoreJobsFailed = declare(Kind{
		Code: "more-jobs-failed", Level: status.Warn,
		Title:   "{value}",
		Summary: "{Detail}",
		Advice:  "The People page shows each person's error.",
		Admin:   cure.SeePeople, Button: viewPeople,
	})
)
