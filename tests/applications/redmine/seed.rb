# Create a project whose one member gets a mail for every change.
exit if Project.exists?
Redmine::DefaultData::Loader.load("en")
Setting.rest_api_enabled = "1"

user = User.new(firstname: "Tess", lastname: "Tester", mail: "tester@example.com")
user.login = "tester"
user.password = "correct-horse"
user.mail_notification = "all"
user.save!
user.pref.update!(no_self_notified: false)

project = Project.create!(name: "Hotel", identifier: "hotel", trackers: Tracker.all)
Member.create!(project: project, user: user, roles: [Role.givable.first])
