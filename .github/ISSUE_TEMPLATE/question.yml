name: Question
description: A question that the documentation does not answer
labels: [question]
body:
- type: textarea
  id: question
  attributes:
    label: What do you want to do?
  validations:
    required: true
- type: textarea
  id: read
  attributes:
    label: Where in the documentation did you look?
    description: This tells us where to add the answer.
- type: textarea
  id: version
  attributes:
    label: provision version
    render: text
