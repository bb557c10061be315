package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Ending, archiving and restoring a course.
var (
	CourseOverdue = declare(Kind{
		Code: "course-overdue", Level: status.Warn, Notify: "course-end", Title: "Course end date has passed",
		Summary: "The course was due to end on {value}, and participants can still run jobs.",
		Advice:  "End the course or change its end date. Nothing changes until you do.",
		Admin:   cure.EndCourse, Button: action("edit-course", "course.edit", "Change dates"), Alternative: action("end-course", "course.end", "End course"),
	})
	ArchiveNeedsBackups = declare(Kind{
		Code: "archive-needs-backups", Level: status.Warn, Notify: "course-archive", Title: "Course can't be archived",
		Summary: "The course can't be archived, because backups aren't set up.",
		Advice:  "Set up backups on the Connections page. Until then, nothing is removed and participants can still download their work.",
		Admin:   cure.SetUpBackups + " " + cure.ArchiveAgain, Button: viewBackups,
	})
	ArchiveFailed = declare(Kind{
		Code: "archive-failed", Level: status.Warn, Notify: "course-archive", Title: "Course can't be archived",
		Summary: "The course couldn't be archived.",
		Advice:  "The Plan page shows the reason. Nothing has been removed, and archiving is retried automatically.",
		Admin:   cure.ArchiveAgain, Button: viewCourse,
	})
	ArchiveRestoreFailed = declare(Kind{
		Code: "archive-restore-failed", Level: status.Warn, Notify: "course-restore", Title: "Restore failed",
		Summary: "The archived work of {user} couldn't be restored.",
		Advice:  cure.RestoreAgain.Say(),
		Button:  open("View people", "people", ""),
	})
)
