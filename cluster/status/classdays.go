package status

import "github.com/ahelme/comfyume/cluster/operations"

// The verbs of an Order that work on whole class days. With DryRun they change nothing, and the
// answer has a TimetableEstimate.
const (
	// VerbAddDays adds Days with N machines each, apart from those that are over or overlap a class.
	VerbAddDays = "timetable/days"
	// VerbMoveDay gives the class day whose Key is Name a new start (At), end (Until) and number of
	// machines (N). An At or N of 0 keeps the current value.
	VerbMoveDay = "timetable/move-day"
	// VerbRemoveDay removes the class day whose Key is Name, or ends it if it is in progress.
	VerbRemoveDay = "timetable/remove-day"

	// VerbFollowCourse moves the class days to the course's current dates and time zone, and removes those
	// that don't fit. For this verb and the next two, Name is optional and must be the Key of a current preview.
	VerbFollowCourse = "timetable/follow-course"
	// VerbRemoveOutside removes the class days that are outside the course's dates.
	VerbRemoveOutside = "timetable/remove-outside"
	// VerbKeepTimes accepts the class days' times after a change of time zone or start date.
	VerbKeepTimes = "timetable/keep-times"
)

// ClassHours is when a class starts and ends, not counting its warm-up.
type ClassHours struct {
	At    int64 `json:"at"`
	Until int64 `json:"until"`
}

// ClassDay summarises the timetable's steps from a warm-up to its end of class.
type ClassDay struct {
	ClassHours
	// Key changes with the day's times, so an order from an outdated page is refused.
	Key      string `json:"key"`
	Machines int64  `json:"machines"`          // the most that a warm-up asks for; 0 without a warm-up
	Maximum  int64  `json:"maximum,omitempty"` // the renting maximum, if it is below Machines
	Started  bool   `json:"started"`           // its first step is due
	Finished bool   `json:"finished"`
}

// TimetableEstimate describes the effect and cost of a proposed change to the class days.
type TimetableEstimate struct {
	// ForecastAtMaxPrice is that of Costs after the change.
	ForecastAtMaxPrice Sums `json:"forecast_at_max_price,omitempty"`

	Summary string   `json:"summary"`
	Notes   []string `json:"notes,omitempty"`
	// Changes has a line for each day that VerbFollowCourse, VerbRemoveOutside or VerbKeepTimes affects, and
	// Key identifies them. Misplaced says what is wrong with the days now, and what they cost.
	Changes   []string `json:"changes,omitempty"`
	Key       string   `json:"key,omitempty"`
	Misplaced []string `json:"misplaced,omitempty"`
	// Maximum is the renting maximum, if the order asks for more machines. The costs respect it.
	Maximum int64 `json:"maximum,omitempty"`

	// Forecast and MaxForecast are those of Costs after the change, and Added is the rise in
	// Forecast. All three are empty if no machine price is known.
	Forecast    Sums `json:"forecast,omitempty"`
	MaxForecast Sums `json:"max_forecast,omitempty"`
	Added       Sums `json:"added,omitempty"`

	Display operations.DisplayRate `json:"display"`
	Budget  operations.Budget      `json:"budget"`
	// BudgetLeft is the budget minus the forecast, so a shortfall is negative. It is
	// nil unless there is a budget in the machines' currency.
	BudgetLeft *int64 `json:"budget_left,omitempty"`
	// Costs are the plan's costs after the change. They are nil if no machine price is known.
	Costs *Costs `json:"costs,omitempty"`

	// Course and the Suggested budget answer a dry run with Renting and without a verb.
	Course    *CourseEstimate `json:"course,omitempty"`
	Suggested Sums            `json:"suggested_budget,omitempty"`
}
