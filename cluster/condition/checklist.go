package condition

import "github.com/ahelme/comfyume/cluster/status"

// Checklist steps that simply haven't been done yet.
var (
	CourseToDo = declare(Kind{
		Code: "course-todo", Level: status.ToDo, Steps: []string{"course"},
		Title:   "Name the course",
		Summary: "The course has no title yet.",
		Advice:  "Enter a title for the sign-in page, cards and desks.",
		Button:  action("edit-course", "course.edit", "Name the course"),
	})
	TimeZoneToDo = declare(Kind{
		Code: "time-zone-todo", Level: status.ToDo, Steps: []string{"zone"},
		Title:   "Set the time zone",
		Summary: "The workshop has no time zone yet.",
		Advice:  "Choose the time zone in which you teach.",
		Button:  openSettings,
	})
	PeopleToDo = declare(Kind{
		Code: "people-todo", Level: status.ToDo, Steps: []string{"people"},
		Title:   "Add people",
		Summary: "No participants have been added.",
		Advice:  "Paste their names to create a sign-in card for each person.",
		Button:  action("add-people", "people.add", "Add people"),
	})
	TemplatesToDo = declare(Kind{
		Code: "templates-todo", Level: status.ToDo, Steps: []string{"templates", "models", "rehearsal"},
		Title:   "Add templates",
		Summary: "You haven't added any templates yet.",
		Advice:  "Upload a workflow, or choose one from ComfyUI's catalogue.",
		Button:  viewTemplates,
	})
	GPUToDo = declare(Kind{
		Code: "gpu-todo", Level: status.ToDo, Steps: []string{"gpu"},
		Title:   "Add a GPU",
		Summary: "No GPU is available, and {value}.",
		Advice:  "Rent GPUs from Verda, or connect a machine of your own.",
		Button:  addMachine,
	})
	TimetableToDo = declare(Kind{
		Code: "timetable-todo", Level: status.ToDo, Steps: []string{"timetable"},
		Title:   "Plan the course",
		Summary: "No class is scheduled for this course.",
		Advice:  "Plan your class days, so that the GPUs are ready when class starts.",
		Button:  viewTimetable,
	})
	RestoreTestToDo = declare(Kind{
		Code: "restore-test-todo", Level: status.ToDo, Steps: []string{"drill"},
		Title:   "Test a restore",
		Summary: "A restore test needs working backups.",
		Advice:  "Set up or fix the backups first.",
		Button:  viewBackups,
	})
	NotificationsToDo = declare(Kind{
		Code: "notifications-todo", Level: status.ToDo, Steps: []string{"notifications"},
		Title:   "Get notifications",
		Summary: "Notifications aren't set up.",
		Advice:  "Connect them to hear about problems while the dashboard is closed.",
		Button:  action("edit-connection", "connections.save", "Get notifications"),
	})
)
