package manual

import (
	"slices"
	"testing"
)

func TestSearchAnswersOrdinaryQuestions(t *testing.T) {
	for e, questions := range map[*edition]map[string]string{
		participantEdition(): {
			"I forgot my password. How do I get back in?":                        "Sign in",
			"Why is my video taking so long, and when is it my turn?":            "Wait for your turn",
			"I made a mistake in the prompt. How do I cancel the render?":        "Stop or cancel a render",
			"How do I keep the same character in every shot?":                    "Keep a character across shots",
			"How do I make a clip longer than a few seconds?":                    "Continue a shot or make a clip longer",
			"How do I add music or a voice-over to my film?":                     "Add music or a voice-over",
			"How do I get my film into Premiere or DaVinci Resolve?":             "Export for editing",
			"Can other people see my work, and how do I show it to a classmate?": "Who can see your work",
			"Can I close my laptop while it renders, or will I lose my work?":    "Wait for your turn",
			"How do I download everything before the workshop ends?":             "Download all your work",
			"Can I use my own photo as the first frame?":                         "Use your own footage",
			"Can I use what I make commercially?":                                "Check the models' licences",
		},
		staffEdition(): {
			"How do I add my students and send them their logins?":                   "Add participants",
			"How many GPUs do I need for twenty people, and what will it cost?":      "Plan the course",
			"How do I make sure the GPUs are turned off overnight so I stop paying?": "Stop the bill",
			"One student is hogging the queue. What can I do?":                       "Set limits",
			"A student's render is stuck or failed. How do I see what went wrong?":   "Help a participant",
			"How do I give everyone the same starter workflow?":                      "Hand out a workflow",
			"How do I send a message to the whole class?":                            "Pause, demonstrate and announce",
			"How do I show everyone's films on the projector?":                       "Screen films on the projector",
			"How do I install a new model or custom node?":                           "Install a model",
			"How do I delete the students' data when the course is over?":            "Archive a course",
			"A workflow says a model is missing.":                                    "Install a model",
			"My server died, how do I get everything back?":                          "Replace a lost server",
			"The course is over, how do I shut it all down and hand out the work?":   "End a course",
		},
	} {
		for question, want := range questions {
			var titles []string
			for _, r := range e.index().search(question) {
				titles = append(titles, r.Title)
			}
			rank := slices.Index(titles, want) + 1
			t.Logf("%d: %s %q", rank, question, titles[:min(len(titles), 4)])
			if rank == 0 || rank > 5 {
				t.Errorf("%q should find %q among its first five results: %q", question, want, titles)
			}
		}
	}
}

func TestUrgentAndOnceUnansweredQuestionsFindTheirAnswerFirst(t *testing.T) {
	for e, questions := range map[*edition]map[string]string{
		participantEdition(): {
			"Where did my clip go? I can't find what I made yesterday.": "Find a take",
			"where is my video":                     "Find a take",
			"Does this cost me money?":              "What it costs",
			"Can I keep working from home tonight?": "Work from home",
			"my video is blurry":                    "If your video is blurry",
		},
		staffEdition(): {
			"Verda has no GPUs available, what now?":              "When GPUs sell out or stop responding",
			"Can I use my own computer's graphics card?":          "Add a GPU machine",
			"How do I start again with a new group next term?":    "Archive a course",
			"download everyone's films":                           "Download everyone's films",
			"add a LoRA":                                          "Install a model",
			"stop GPUs overnight":                                 "When GPUs start and stop",
			"turn off the GPUs when we finish early":              "Finish early and turn off the GPUs",
			"the server died, what now":                           "If the server is down",
			"make renders faster":                                 "Make renders faster",
			"queue too long":                                      "If the queue is too long",
			"cost of three days":                                  "Estimate the cost of your days",
			"instructor forgot password":                          "If you forgot the instructor's password",
			"Nothing is rendering":                                "Nothing is rendering",
			"Nothing is rendering and everyone is staring at me.": "Nothing is rendering",
			"Am I still being charged?":                           "Stop the bill",
			"Am I still being charged right now? How do I switch everything off?": "Stop the bill",
		},
	} {
		for question, want := range questions {
			var titles []string
			for _, r := range e.index().search(question) {
				titles = append(titles, r.Title)
			}
			if slices.Index(titles, want) != 0 {
				t.Errorf("%q should find %q first: %q", question, want, titles)
			}
		}
	}
}
