# frozen_string_literal: true

module Disqo
  # Options applies the rule that an empty setting is one that is not set, as with a blank variable of the environment.
  module Options
    module_function

    # @rbs (untyped) -> untyped
    def value(setting) = setting.is_a?(String) && setting.empty? ? nil : setting

    # Returns a new hash without the options that are not set, also within ssl_params.
    # @rbs (Hash[Symbol, untyped]) -> Hash[Symbol, untyped]
    def given(options)
      given = options.reject { |_, setting| value(setting).nil? }
      given[:ssl_params] = given(given[:ssl_params]) if given[:ssl_params].is_a?(Hash)
      given
    end

    # @rbs () -> String?
    def url = value(ENV.fetch("DISQO_URL", nil)&.strip)
  end
  private_constant :Options
end
