package cure

// Of courses.
const (
	EndCourse    Cure = "On the Plan page, choose *End course* from Manage course, or change the end date. Nothing changes until you do."
	ArchiveAgain Cure = "Nothing has been removed, and participants can still download their work. Archiving is retried automatically once the problem is fixed."
	RestoreAgain Cure = "The restore is retried automatically. To cancel it, remove that account on the People page."
	NextCourse   Cure = "To add people, first choose *Archive now* or *Reopen course* on the Plan page."

	ArchiveMissing  Cure = "If that is permanent, archive everything else with `comfyume-agent course archive --skip-missing`"
	ArchiveOtherKit Cure = "To list them again, restore a backup that was made with the other kit."
)
