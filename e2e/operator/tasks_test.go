package operator_test

// action is one step of what the operator has set out to do: a command, or work by hand.
type action struct {
	command string
	// makeCommand takes its place if the command depends on the moment.
	makeCommand func() string
	byHand      func()

	// isDone, if set, reports whether its result is there, whichever command has brought that about.
	isDone func() bool
	// isOptional means that the operator tries it once, and then relies on the program to say what is left.
	isOptional bool
	// awaitsAdvice means that the operator does not know yet that it is needed.
	awaitsAdvice bool
}

func (a action) formatCommand() string {
	if a.makeCommand != nil {
		return a.makeCommand()
	}

	return a.command
}

// task is a procedure of the manual. It rests at a command that has failed.
type task struct {
	actions []action
	running *process
	// isStuck means that its first action has failed, or awaits advice.
	isStuck bool
}

// startTask returns when the task has ended or is stuck, or when a job has reached the pause.
func (w *world) startTask(actions ...action) {
	t := &task{actions: actions}
	w.tasks = append(w.tasks, t)

	w.await("a command of the operator", func() bool { return !w.advanceTask(t) || w.pause.isReached() })
}

// advanceTasks reports whether a command of any task is running.
func (w *world) advanceTasks() (isBusy bool) {
	for _, t := range w.tasks {
		if w.advanceTask(t) {
			isBusy = true
		}
	}

	return isBusy
}

func (w *world) advanceTask(t *task) (isBusy bool) {
	if t.running != nil && !t.running.hasEnded() {
		return true
	}

	// An action may wait for the fleet, and must not find itself still to do.
	actions := t.actions
	t.actions = nil

	if p := t.running; p != nil {
		t.running = nil
		w.conclude(p)

		t.isStuck = !p.hasSucceeded() && !actions[0].isOptional
		if !t.isStuck {
			actions = actions[1:]
		}
	}

	for len(actions) > 0 && t.running == nil {
		a := actions[0]

		switch {
		case a.byHand != nil:
			a.byHand()
			actions = actions[1:]
		case a.isDone != nil && a.isDone():
			t.isStuck = false
			actions = actions[1:]
		case t.isStuck || a.awaitsAdvice:
			t.isStuck = true
			t.actions = actions

			return false
		default:
			t.running = w.begin(a.formatCommand())
		}
	}

	t.actions = actions

	return t.running != nil
}

// listStuckTasks leaves out those that await advice, unless the operator has run out of it.
func (w *world) listStuckTasks(lacksAdvice bool) (stuck []*task) {
	for _, t := range w.tasks {
		isDue := t.isStuck && len(t.actions) > 0
		if isDue && (lacksAdvice || !t.actions[0].awaitsAdvice) {
			stuck = append(stuck, t)
		}
	}

	return stuck
}

// repeatTask repeats a failed command of the operator's own, unless they have done nothing since they last repeated it.
func (w *world) repeatTask(lacksAdvice bool) bool {
	for _, t := range w.listStuckTasks(lacksAdvice) {
		if w.history.noteAttempt(t.actions[0].formatCommand(), w.describeOwnWork()) {
			t.isStuck = false
			t.actions[0].awaitsAdvice = false

			return true // settle runs it
		}
	}

	return false
}
