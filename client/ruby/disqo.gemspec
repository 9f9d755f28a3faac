# frozen_string_literal: true

require_relative "lib/disqo/version"

Gem::Specification.new do |spec|
  spec.name = "disqo"
  spec.version = Disqo::VERSION
  spec.summary = "Adds jobs to the job broker Disqo and runs workers, also for Active Job"
  spec.description = "A client and a worker for Disqo, a distributed broker for background jobs. " \
                     "It includes a queue adapter for Active Job, so Rails applications keep their job classes."
  spec.authors = ["The Disqo authors"]
  spec.homepage = "https://github.com/disqo/disqo"
  spec.license = "MIT"
  spec.required_ruby_version = ">= 3.0"
  spec.metadata = {
    "homepage_uri" => spec.homepage,
    "source_code_uri" => "#{spec.homepage}/tree/main/client/ruby",
    "documentation_uri" => "#{spec.homepage}/blob/main/client/ruby/README.md",
    "changelog_uri" => "#{spec.homepage}/blob/main/CHANGELOG.md",
    "bug_tracker_uri" => "#{spec.homepage}/issues",
    "rubygems_mfa_required" => "true"
  }

  spec.files = Dir.chdir(__dir__) { Dir["lib/**/*.rb", "exe/*", "*.md", "LICENSE"] }
  spec.bindir = "exe"
  spec.executables = ["disqo-worker"]
  # Pipelines of 5.0 and 5.1 cannot return the replies beside an error.
  spec.add_dependency "redis", ">= 4.8", "< 7", *(0..8).map { |patch| "!= 5.0.#{patch}" }, "!= 5.1.0"
end
